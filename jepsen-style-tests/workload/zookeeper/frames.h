// The client's side of ZooKeeper's wire format: encodes requests and decodes replies, without the
// length prefix. Pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "jepsen-style-tests/checker/zookeeper/history.h"

namespace conclave::sim::zk {

using checker::zk::Connection;
using checker::zk::CreateMode;
using checker::zk::Error;
using checker::zk::EventType;
using checker::zk::Frame;
using checker::zk::kNotificationXid;
using checker::zk::kPingXid;
using checker::zk::Op;
using checker::zk::Operation;
using checker::zk::Request;
using checker::zk::RequestOf;
using checker::zk::Result;
using checker::zk::Stat;
using enum checker::zk::CreateMode;
using enum checker::zk::WatchKind;

// A bidirectional call of this path carries the frames of one connection.
inline constexpr std::string_view kConnectPath = "/zookeeper.ZooKeeper/Connect";

// The fields of a handshake, in either direction.
struct Ticket {
  int32_t timeout_ms = 0;  // 0 in a reply: the session has expired
  int64_t session = 0;     // 0 in a request: a new one
  std::string password = {};
};

std::string EncodeHandshake(const Ticket& ticket, int64_t seen_zxid);
// Returns nullopt if the bytes are not the reply to a handshake.
std::optional<Ticket> DecodeHandshake(std::string_view bytes);

// Uses `seen_zxid` only in a setWatches.
std::string EncodeRequest(const Request& request, int64_t seen_zxid);
// Decodes a notification, or the reply to `oldest`, which may be null. Of a reply to any other
// request it decodes only the xid and the zxid.
Frame DecodeFrame(std::string_view bytes, const Request* oldest);

}  // namespace conclave::sim::zk
