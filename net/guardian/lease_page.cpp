#include "net/guardian/lease_page.hpp"

#include <cerrno>
#include <system_error>

#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include "net/transport/descriptors.hpp"

namespace paxtor::guardian {

namespace {

int new_page_file() {
  // Beyond this limit, `ftruncate` would end the process with a signal.
  if (rlimit size{}; ::getrlimit(RLIMIT_FSIZE, &size) == 0 && size.rlim_cur < sizeof(lease_page))
    throw std::system_error{EFBIG, std::generic_category(), "raise the limit 'ulimit -f' above 0"};
  net::channel file{net::above_standard(::memfd_create("paxtor-lease", MFD_CLOEXEC))};
  if (file.fd() < 0 || ::ftruncate(file.fd(), sizeof(lease_page)) != 0)
    throw std::system_error{errno, std::generic_category(), "memfd_create"};
  return file.release();
}

} // namespace

shared_page::shared_page() : shared_page(new_page_file()) {}

shared_page::shared_page(int descriptor) : file_(descriptor) {
  void* mapped =
    ::mmap(nullptr, sizeof(lease_page), PROT_READ | PROT_WRITE, MAP_SHARED, descriptor, 0);
  if (mapped == MAP_FAILED)
    throw std::system_error{errno, std::generic_category(), "mmap"};
  page_ = static_cast<lease_page*>(mapped);
}

shared_page::~shared_page() {
  ::munmap(page_, sizeof(lease_page));
}

} // namespace paxtor::guardian
