// A client of deploy_test.py, with the pool of Go's net/http.
package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"syscall"
	"time"
)

func keepCalling(client *http.Client, urls []string) {
	for turn := 0; ; turn++ {
		answer, err := client.Post(urls[turn%len(urls)], "application/json", nil)
		if err == nil {
			var body []byte
			body, err = io.ReadAll(answer.Body)
			if answer.StatusCode != http.StatusOK {
				os.Stdout.Write(body)
			}
			answer.Body.Close()
			fmt.Println(answer.StatusCode)
		}
		if err != nil && !errors.Is(err, syscall.ECONNREFUSED) {
			fmt.Println(err)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func main() {
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 4}}
	for i := 0; i < 4; i++ {
		go keepCalling(client, os.Args[1:])
	}
	select {}
}
