#include "raft/library/tcp_network.h"

#include <utility>

namespace conclave::raft::library {

TcpNetwork::TcpNetwork(server::EventLoop* loop, const Options& options,
                       std::unique_ptr<server::TransportSecurity> security)
    : loop_(loop),
      listen_(options.listen.empty() ? options.members.at(options.id) : options.listen),
      security_(std::move(security)) {}

absl::Status TcpNetwork::Listen(server::PeerNetworkOptions options) {
  options.listen_urls = {UrlOf(listen_)};
  options.security = security_.get();
  auto started = server::PeerNetwork::Start(loop_, &names_, std::move(options));
  if (!started.ok()) return started.status();
  peers_ = *std::move(started);
  return absl::OkStatus();
}

void TcpNetwork::Ask(const std::string& address, Answered answered) {
  const server::GuestOptions options{.id = kNoNode,
                                     .urls = {UrlOf(address)},
                                     .seed = guests_.size(),
                                     .ask_again = Milliseconds(100),
                                     .security = security_.get()};
  auto report = [this, guest = guests_.size(),
                 answered = std::move(answered)](const absl::StatusOr<std::string>& table) {
    if (table.ok() || !guests_[guest]->reached()) return answered(table);
    answered(absl::FailedPreconditionError(table.status().message()));
  };
  guests_.push_back(
      std::make_unique<server::GuestCall>(loop_, &names_, options, std::move(report)));
}

void TcpNetwork::Close() {
  guests_.clear();
  peers_ = nullptr;
}

void TcpNetwork::SetPeers(const Addresses& members) {
  std::vector<server::PeerAddress> peers;
  for (const auto& [id, address] : members) peers.push_back({id, {UrlOf(address)}});
  peers_->SetPeers(std::move(peers));
}

std::string TcpNetwork::UrlOf(const std::string& address) const {
  return (security_ != nullptr ? "https://" : "http://") + address;
}

}  // namespace conclave::raft::library
