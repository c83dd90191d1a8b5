"""An installation replaces this file. In the checkout, the system's loader finds the library."""

LIBRARY = "libpaxtor_c.so.1"
