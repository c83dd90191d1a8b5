// Takes a lock from Go, whose runtime owns the signals and moves goroutines between threads.
package main

/*
#cgo pkg-config: paxtor-c
#include <paxtor/paxtor.h>
*/
import "C"

import (
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"
)

// The text of an error belongs to the thread that made the call.
func must(call func() C.int) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if call() != C.PAXTOR_OK {
		panic(C.GoString(C.paxtor_last_error()))
	}
}

func main() {
	var node, lock C.paxtor_handle
	must(func() C.int { return C.paxtor_join(nil, &node) })
	must(func() C.int { return C.paxtor_acquire(node, C.CString("k"), C.PAXTOR_FOREVER, nil, &lock) })

	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM)
	syscall.Kill(os.Getpid(), syscall.SIGTERM)
	<-signals
	func() {
		defer func() { recover() }()
		var nothing *int
		*nothing = 1 // SIGSEGV, which Go turns into a panic.
	}()

	must(func() C.int { return C.paxtor_check(lock) })
	must(func() C.int { return C.paxtor_release(lock) })
	must(func() C.int { return C.paxtor_leave(node) })
	fmt.Println("locked")
}
