// The fields of each record in a history file. One list serves both saving and loading: it calls
// `field(name, member)` for each member. Changing a list changes the file format.
#pragma once

#include <cstdint>
#include <nlohmann/json.hpp>
#include <vector>

#include "jepsen-style-tests/checker/evidence.h"
#include "jepsen-style-tests/tools/chaos/clients/rules.h"
#include "jepsen-style-tests/tools/chaos/clients/store_history.h"

namespace conclave::chaos {

// One revision of an EventLog.
struct LoggedRevision {
  int64_t revision = 0;
  int64_t seen_ns = 0;
  std::vector<checker::KvEvent> events = {};
};

// Specialized for each record type, with `static void Visit(auto& record, auto& field)`.
template <typename Record>
struct RecordFields;

// A field has the name of its member.
#define CONCLAVE_FIELD(member) field(#member, record.member);
#define CONCLAVE_RECORD(Record, ...)                   \
  template <>                                          \
  struct RecordFields<Record> {                        \
    static void Visit(auto& record, auto& field) {     \
      NLOHMANN_JSON_PASTE(CONCLAVE_FIELD, __VA_ARGS__) \
    }                                                  \
  }

CONCLAVE_RECORD(checker::MicroOp, kind, key, value, observed);
CONCLAVE_RECORD(checker::AppendTxn, id, process, called_ns, returned_ns, outcome, micro_ops);
CONCLAVE_RECORD(checker::BankTransfer, id, process, called_ns, returned_ns, outcome, from, to,
                amount);
CONCLAVE_RECORD(checker::BankRead, id, process, called_ns, returned_ns, balances);
CONCLAVE_RECORD(checker::ConfigObservation, process, at_ns, revision, value, layer, at_rest,
                has_refused, processes_died);
CONCLAVE_RECORD(checker::ConfigPublication, process, called_ns, returned_ns, based_on, text,
                at_once);
CONCLAVE_RECORD(checker::LeaseGrant, called_ns, returned_ns, outcome, lease, ttl_s);
CONCLAVE_RECORD(checker::LeaseKeepAlive, called_ns, returned_ns, outcome, lease, ttl_s);
CONCLAVE_RECORD(checker::LeaseRevoke, called_ns, returned_ns, outcome, lease, revision);
CONCLAVE_RECORD(checker::LockAcquisition, process, called_ns, returned_ns, name, key, token,
                revision, kept_until_ns);
CONCLAVE_RECORD(checker::HoldBelief, process, at_ns, lock_key, lease, ttl_s);
CONCLAVE_RECORD(checker::FencedUpdate, id, process, called_ns, returned_ns, outcome, lock_key,
                token, target, value, succeeded, revision);
CONCLAVE_RECORD(checker::RegisterOperation, id, process, called_ns, returned_ns, outcome, kind, key,
                value, expected, succeeded);
CONCLAVE_RECORD(checker::RepeatedRequest, same, outcome, response, refused_as_other);
CONCLAVE_RECORD(checker::OnceWrite, id, process, called_ns, returned_ns, outcome, key, value,
                attempts, revision, response, repeated, rejected_for_other_user);
// The attempts of a watcher and their responses follow on lines of their own.
CONCLAVE_RECORD(checker::WatcherHistory, id, synced_revision);
CONCLAVE_RECORD(checker::WatchAttempt, request);
CONCLAVE_RECORD(checker::ReceivedWatchResponse, received_ns, response);
CONCLAVE_RECORD(checker::zk::Operation, op, path, data, mode, version, watch);
CONCLAVE_RECORD(checker::zk::Request, op, parts, xid, sent_ns);
CONCLAVE_RECORD(checker::zk::Stat, czxid, mzxid, pzxid, version, cversion, aversion, owner,
                data_length, children);
CONCLAVE_RECORD(checker::zk::Result, error, text, names, count, stat);
CONCLAVE_RECORD(checker::zk::Frame, xid, zxid, received_ns, malformed, results, event, path);
CONCLAVE_RECORD(checker::zk::Connection, process, opened_ns, seen_zxid, resumes, session,
                timeout_ms, expired_ns, requests, frames);
// Its connections follow on lines of their own.
CONCLAVE_RECORD(checker::zk::History, root);
CONCLAVE_RECORD(checker::KvEvent, key, value, is_delete, lease, create_revision, version);
CONCLAVE_RECORD(LoggedRevision, revision, seen_ns, events);
CONCLAVE_RECORD(AckedWrite, process, called_ns, returned_ns, kind, key, range_end, value, lease,
                revision, revision_before);
CONCLAVE_RECORD(StreamError, anomaly, explanation, at_ns);
CONCLAVE_RECORD(StoreHistory, before, complete, stream_error, final_revision, final_keys);

#undef CONCLAVE_RECORD
#undef CONCLAVE_FIELD

template <>
struct RecordFields<InstanceHistory> {
  static void Visit(auto& record, auto& field) {
    field("workload", record.workload);
    field("doubt", record.doubt);
    field("initial_balances", record.evidence.bank.initial);
    field("config_name", record.evidence.config.name);
    field("operated_leases", record.evidence.operated_leases);
    field("never_caught_up", record.evidence.never_caught_up);
    field("repeats_requests", record.evidence.repeats_requests);
  }
};

// Calls `list(kind, records)` for each list that is saved with one record a line.
void VisitEvidenceLists(auto& evidence, const auto& list) {
  list("transaction", evidence.transactions);
  list("bank-transfer", evidence.bank.transfers);
  list("bank-read", evidence.bank.reads);
  list("config-observation", evidence.config.observations);
  list("config-publication", evidence.config.publications);
  list("lease-grant", evidence.leases.grants);
  list("lease-keepalive", evidence.leases.keepalives);
  list("lease-revoke", evidence.leases.revokes);
  list("lock-acquisition", evidence.locks.acquisitions);
  list("lock-held", evidence.locks.beliefs);
  list("fenced-update", evidence.locks.updates);
  list("register-operation", evidence.registers);
  list("once-write", evidence.once_writes);
  list("zookeeper-connection", evidence.zookeeper.connections);
}

}  // namespace conclave::chaos
