#pragma once

/// \file
/// Keeps our sockets and pipes away from descriptors 0 to 2. A program can be started with these
/// closed; the kernel then gives their numbers to the next socket, and whoever writes a line to
/// "stderr" writes it into that socket.

#include <cstddef>

namespace paxtor::net {

/// Opens /dev/null on each of 0 to 2 that is closed. Returns which were, as bits 1 << number. Call
/// it before anything else is opened. Reading 0 then gives the end of file; writing to 1 fails
/// (EBADF), as it would have, because output that nobody gets must not count as written; 2 takes
/// everything.
unsigned fill_standard_descriptors();

/// `fd`, or a duplicate of it from 3 on, close-on-exec, if it is 0 to 2 (which is then closed
/// again). -1 with errno if there is none, or if `fd` is negative. For libraries, whose program may
/// have left these closed.
[[nodiscard]] int above_standard(int fd);

/// How many descriptors this process may have open.
[[nodiscard]] std::size_t descriptor_limit();

/// How many more it can open now, but at most `enough`. It costs two system calls for each one that
/// it counts. `any` is an open socket or pipe.
[[nodiscard]] std::size_t free_descriptors(int any, std::size_t enough);

} // namespace paxtor::net
