#pragma once

/// \file
/// What a process owes to systemd, and to a container whose first process it is.

#include <string>

namespace paxtor::tools {

/// Reports to systemd as sd_notify(3) does. Without NOTIFY_SOCKET it does nothing.
class service_notifier {
public:
  /// Removes NOTIFY_SOCKET from the environment, so that no child inherits it. Make it before any
  /// thread is started.
  service_notifier();

  /// Sets the line that `systemctl status` shows.
  void status(const std::string& text) const;
  /// Lets `systemctl start` and `restart` return.
  void ready(const std::string& text) const;
  void stopping() const;

private:
  void send(const std::string& message) const;

  std::string socket_;
};

/// If this process is process 1, makes the kernel reap all its children, and so all orphans. The
/// caller can then wait for no child of its own.
void reap_orphans_as_init();

} // namespace paxtor::tools
