// How the file descriptors that the process may have are divided between the clients and what must
// always get one: a member that cannot open a table or the next segment of its log has to end.
// Pure, but for the functions that call the system.
#pragma once

#include <cstddef>

namespace conclave::server {

struct DescriptorPlan {
  size_t limit = 0;            // what the process may open
  int tables_max = 0;          // of the store, kept open by each of its engines
  int value_files_max = 0;     // kept open by its live engine
  size_t peer_guests_max = 0;  // at the peer port, of those who have not said who they are
  size_t scrapers_max = 0;     // at --listen-metrics-urls
  size_t clients_max = 0;
  // False: so few that the rest is not certain to do if the store is large.
  bool ample = false;
};

DescriptorPlan DivideDescriptors(size_t limit);

// Many systems give a process 1,024 at first, and let it take as many as it wants.
void RaiseDescriptorLimit();
// For the limit of this process as it is.
DescriptorPlan DescriptorsOfThisProcess();

// Ends a connection from any thread. Its owner sees the end of input, and still has to close `fd`.
// Returns false if the socket is not connected.
bool ShutDownSocket(int fd);
// Returns true if the other end has closed the connection, even if input is still unread.
bool PeerHasClosed(int fd);

}  // namespace conclave::server
