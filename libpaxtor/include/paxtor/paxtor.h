#pragma once

/** \file
 * Cluster-wide locks for C, and for every language that can call it. Link `paxtor::c` in CMake, or
 * `paxtor-c` with pkg-config. The manual's page is "Locks without actors".
 *
 * A holder that does not release a lost lock before the lease ends is ended: its process exits with
 * status 70.
 *
 * Any thread may call any function with any handle, but not from a signal handler. Neither a signal
 * nor `pthread_cancel` ends a wait: poll a `paxtor_descriptor` for that.
 *
 * The binary interface is stable. A struct begins with its size, and later releases add fields at
 * its end. Later releases may also add status codes: treat one that you do not know as
 * PAXTOR_FAILED.
 */

#include <stdint.h> /* NOLINT(modernize-deprecated-headers) */

#ifdef __cplusplus
extern "C" {
#endif

/* NOLINTBEGIN(modernize-use-using, modernize-redundant-void-arg) */

/** A node, lock, observer or queue. It is never 0 and never reused: a stale one gets an error. */
typedef uint64_t paxtor_handle;

/** Every function that returns an `int` returns one of these. */
enum {
  PAXTOR_OK = 0,
  /** No error: the request still waits, there is no news, or the release is on its way. */
  PAXTOR_PENDING = 1,
  /** The timeout was 0, and somebody else holds or waits for a key. */
  PAXTOR_BUSY = 2,
  /** The keys were taken until the timeout, and nothing is held. Or `paxtor_join` has timed out. */
  PAXTOR_TIMED_OUT = 3,
  /** The request would wait for a lock of its own `caller`, directly or through other waiters. */
  PAXTOR_DEADLOCK = 4,
  /** The node is losing its lease. Stop the work, and release the lock at once. */
  PAXTOR_OWNERSHIP_LOST = 5,
  /** The node has left. */
  PAXTOR_NOT_JOINED = 6,
  /** This is a child of `fork`. It holds nothing, and cannot use its parent's node. */
  PAXTOR_FORKED = 7,
  /** An argument or an option is wrong, or the handle was released. */
  PAXTOR_INVALID = 8,
  /** A limit of the node or the cluster is reached. */
  PAXTOR_OVERLOADED = 9,
  /** An address, a file, a descriptor or a thread is not available. */
  PAXTOR_CANNOT_OPEN = 10,
  /** The voters belong to another cluster, or are set up differently. */
  PAXTOR_WRONG_CLUSTER = 11,
  /** Another node has this node's name. */
  PAXTOR_NAME_TAKEN = 12,
  /** The node's certificate does not allow the call. */
  PAXTOR_FORBIDDEN = 13,
  /** Any other error, such as a lack of memory. */
  PAXTOR_FAILED = 14,
  /** The cluster has not answered in time. Nothing is held. */
  PAXTOR_UNREACHABLE = 15
};

/** Timeouts are milliseconds. This one never passes, and other negative ones are invalid. */
#define PAXTOR_FOREVER (-1)

/** Flag: the cluster never takes the lock from a silent node, and a partition ends nobody. */
#define PAXTOR_STRICT 1U
/** Flag: each key is JSON, such as `42` or `["invoice",7]`. Without it, a key is a string. */
#define PAXTOR_JSON_KEYS 2U
/** Flag: the request gets a key that its `caller` holds again, with the same token and slot. The
 * key is free when the last of these locks is released. */
#define PAXTOR_REENTRANT 4U

/** For `holders`: a reader, which shares the key with all other readers. */
#define PAXTOR_SHARED 4096U

/** Set `size`, and zero the fields that you do not need. */
typedef struct paxtor_lock_options {
  /** `sizeof(paxtor_lock_options)` */
  uint32_t size;
  /** PAXTOR_STRICT, PAXTOR_JSON_KEYS and PAXTOR_REENTRANT. */
  uint32_t flags;
  /** How many may hold each key at once: N for a semaphore, or PAXTOR_SHARED. 0 means 1. */
  uint64_t holders;
  /** If the holder's process dies or loses the cluster, nobody takes its place for this long. */
  int64_t lock_delay_ms;
  /** `paxtor_thread_caller()`, a number of your own for a task, or 0. The caller's other locks are
   * taken to stay held while this request waits, so the cluster can see a deadlock between them. */
  uint64_t caller;
  /** At most 256 bytes of UTF-8, which observers and `paxtor why` show. */
  const char* note;
  /** Up to 63 further keys, ended by NULL. The request gets all keys at once, or none. */
  const char* const* more_keys;
  /** For runtimes with tasks; each list is NULL, or ends with 0. The locks of the outer callers
   * count as those of `caller`. So do those of the blocked ones, but they are never reentered.
   * `caller` may be a blocked one itself. */
  const uint64_t* outer_callers;
  const uint64_t* blocked_callers;
} paxtor_lock_options;

/** Set `size` before `paxtor_read_grant` fills the rest. */
typedef struct paxtor_grant {
  /** `sizeof(paxtor_grant)` */
  uint32_t size;
  /** A number below `holders` that no other holder of the key has. */
  uint32_t slot;
  /** The fencing token: larger than that of every earlier holder of the key and slot. */
  uint64_t token;
  /** The lock stays valid for this long if the cluster falls silent now. 0 once it is lost, and
   * INT64_MAX for a strict lock. */
  int64_t time_left_ms;
} paxtor_grant;

/** Set `size` before `paxtor_read_holder` fills the rest. */
typedef struct paxtor_holder {
  /** `sizeof(paxtor_holder)` */
  uint32_t size;
  /** 0: the node cannot reach the cluster, and the report has the last holders that it knew. */
  uint32_t current;
  /** How many holders the report has. The fields below are zero unless `index` is smaller. */
  uint32_t count;
  uint32_t slot;
  uint64_t token;
  /** The name of the holder's node. Both texts end with a zero byte. */
  char node[264];
  char note[264];
} paxtor_holder;

/** Set `size` before `paxtor_read_log` fills the rest. */
typedef struct paxtor_log_line {
  /** `sizeof(paxtor_log_line)` */
  uint32_t size;
  /** 0 to 4: trace, debug, info, warn, error. */
  uint32_t level;
  /** UTF-8 without a line end. It ends with a zero byte. */
  char text[4088];
} paxtor_log_line;

/** Starts a node in this process, and waits until it has joined the cluster. `options` is NULL, or
 * an array of texts such as "ttl=5s" or "alone" that NULL ends. Variables such as PAXTOR_VOTERS set
 * the other options. Returns PAXTOR_FORKED if the parent had a node when it forked this process. */
int paxtor_join(const char* const* options, paxtor_handle* node);

/** As `paxtor_join`, but returns at once, and the node tries until it has joined or is refused.
 * `paxtor_wait` and `paxtor_check` return PAXTOR_PENDING for it during the first `join_timeout`, then
 * PAXTOR_UNREACHABLE, and PAXTOR_OK once it has joined. Earlier requests get PAXTOR_UNREACHABLE.
 * Call `paxtor_leave` whatever the outcome. */
int paxtor_start_join(const char* const* options, paxtor_handle* node);

/** Ends the node's waiting requests and its observers with PAXTOR_NOT_JOINED, and leaves the
 * cluster. Held locks stay valid: the node then leaves in the `paxtor_release` of the last one. */
int paxtor_leave(paxtor_handle node);

/** Waits until it holds `key`, which is UTF-8. A timeout of 0 waits for no other holder. `options`
 * may be NULL. After an error, `*lock` is 0 and there is nothing to release. */
int paxtor_acquire(paxtor_handle node, const char* key, int64_t timeout_ms,
                   const paxtor_lock_options* options, paxtor_handle* lock);

/** As `paxtor_acquire`, but returns at once. The lock is held when `paxtor_wait` has returned
 * PAXTOR_OK. Release the handle whatever the outcome. */
int paxtor_request(paxtor_handle node, const char* key, int64_t timeout_ms,
                   const paxtor_lock_options* options, paxtor_handle* lock);

/** Waits until a request is granted, or an observer has a new report. After `timeout_ms` it returns
 * PAXTOR_PENDING, and the request keeps its place. An error is final. */
int paxtor_wait(paxtor_handle handle, int64_t timeout_ms);

/** PAXTOR_OK while a lock is held and valid, a node is joined, or an observer runs. PAXTOR_PENDING
 * for a request that `paxtor_wait` has not completed. It reads only memory and a clock. */
int paxtor_check(paxtor_handle handle);

/** Waits until a held lock is lost or released, or for `timeout_ms`. Returns as `paxtor_check`. */
int paxtor_wait_lost(paxtor_handle lock, int64_t timeout_ms);

/** Opens a descriptor for an event loop. It is readable while `paxtor_wait` has something new to
 * return: a grant, a report, or an error such as the loss. Do not read it. You close it. */
int paxtor_descriptor(paxtor_handle handle, int* descriptor);

/** Reads the grant of a held lock, also after its loss. `index` chooses the key whose slot you get:
 * 0 for `key`, and 1 for the first of `more_keys`. */
int paxtor_read_grant(paxtor_handle lock, uint32_t index, paxtor_grant* grant);

/** Releases a lock, withdraws a request, or ends an observer or a queue. When the release of a lock
 * returns, others find its keys free. If the cluster is silent, it returns within a second, and the
 * node delivers it later. Calls that wait for this handle elsewhere return PAXTOR_INVALID. */
int paxtor_release(paxtor_handle handle);

/** Releases a lock or a request without waiting. PAXTOR_PENDING: `queue`, unless it is 0, gets the
 * handle's number when `paxtor_release` would return. It gets no other news of the handle. */
int paxtor_start_release(paxtor_handle lock, paxtor_handle queue);

/** Opens a queue, through which one descriptor serves any number of handles. `paxtor_wait` and
 * `paxtor_descriptor` tell when it is not empty. It belongs to no node. */
int paxtor_open_queue(paxtor_handle* queue);

/** Puts the handle's number into the queue once, as soon as its descriptor would be readable. */
int paxtor_notify(paxtor_handle handle, paxtor_handle queue);

/** Takes up to `capacity` numbers from the queue, the oldest first. It does not wait. */
int paxtor_read_queue(paxtor_handle queue, paxtor_handle* handles, uint32_t capacity,
                      uint32_t* count);

/** This thread's number for `paxtor_lock_options::caller`. No other thread ever gets it. */
uint64_t paxtor_thread_caller(void);

/** Observes the holders of `key`. `paxtor_wait` takes a report: one now, and one after each change.
 * Reports may skip a holder, but never go back. `flags` is 0 or PAXTOR_JSON_KEYS. */
int paxtor_observe(paxtor_handle node, const char* key, uint32_t flags, paxtor_handle* observer);

/** Reads holder `index`, the oldest first, of the report that `paxtor_wait` took last. */
int paxtor_read_holder(paxtor_handle observer, uint32_t index, paxtor_holder* holder);

/** From now on, the log of this process goes to this handle and not to stderr, unless `log_format`
 * is json. Wait for it as for a queue. `paxtor_release` ends that. */
int paxtor_open_log(paxtor_handle* log);

/** Takes the oldest line. PAXTOR_PENDING: there is none. */
int paxtor_read_log(paxtor_handle log, paxtor_log_line* line);

/** Before it exits with status 70 for a lost lock, the process writes why to this descriptor. That
 * is 2 at first. Keep it open. */
void paxtor_set_last_line_descriptor(int descriptor);

/** For tests: the node's locks are lost at once, except strict ones, and their keys are free. The
 * process is not ended. Returns PAXTOR_INVALID unless the node has the option `alone`. */
int paxtor_lose_locks(paxtor_handle node);

/** Says for people why this thread's latest failed call failed. The text is never NULL, and stays
 * until another call fails on this thread. */
const char* paxtor_last_error(void);

/* NOLINTEND(modernize-use-using, modernize-redundant-void-arg) */

#ifdef __cplusplus
}
#endif
