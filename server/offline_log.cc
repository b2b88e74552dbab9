#include "server/offline_store.h"

#include <future>
#include <utility>

#include "base/posix_executor.h"

namespace conclave::server {

absl::Status AppendToLog(FileSystem& fs, const raft::WalOptions& options,
                         const raft::AppendTask& task) {
  std::promise<absl::Status> written;
  std::unique_ptr<raft::Wal> wal;
  PosixExecutor lane("log");
  lane.Post([&] {
    absl::StatusOr<raft::Wal::Opened> opened = raft::Wal::Open(fs, options, &lane);
    if (!opened.ok()) return written.set_value(opened.status());
    wal = std::move(opened->wal);
    wal->Append(task, [&written] { written.set_value(absl::OkStatus()); });
  });
  absl::Status status = written.get_future().get();
  std::promise<void> closed;
  lane.Post([&] {
    CloseLog(fs, std::move(wal));
    closed.set_value();
  });
  closed.get_future().wait();
  return status;
}

void CloseLog(FileSystem& fs, std::unique_ptr<raft::Wal> wal) {
  wal.reset();
  PosixExecutor lane("log-end");
  std::promise<void> idle;
  fs.RunInBackground([] { return absl::OkStatus(); }, &lane,
                     [&idle](const absl::Status&) { idle.set_value(); });
  idle.get_future().wait();
}

}  // namespace conclave::server
