// New sockets, with the options that all of ours have.
#pragma once

namespace cairn::env::posix {

// A non-blocking stream socket, or -1 with errno. Small writes are not delayed, and a dead peer is
// noticed within about half a minute. Accepted sockets inherit the options of their listener.
int NewSocket(int family);

// Ignores errors: a socket without the option still works, only less well.
void SetOption(int fd, int level, int option, int value);

// Whether this errno says that the machine lacks an address, or its whole family.
bool MeansNoSuchAddress(int error);

}  // namespace cairn::env::posix
