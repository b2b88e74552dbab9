#include "kvstore/backup/tree_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>

#include "absl/strings/escaping.h"
#include "base/text.h"
#include "kvstore/tree/acl.h"
#include "kvstore/tree/layout.h"
#include "kvstore/tree/records.h"

namespace conclave::kv {
namespace {

using tree::NodeKind;
using tree::NodeRecord;

absl::Status BrokenKey(std::string_view key, std::string_view problem) {
  return absl::DataLossError(
      fmt::format("key \"{}\" {}", absl::CHexEscape(ToAbsl(key.substr(0, 200))), problem));
}

bool IsStoredAcl(std::string_view bytes) {
  tree::JuteReader in(bytes);
  return bytes.empty() || tree::StoreAcl(tree::ReadAcl(in)) == bytes;
}

class TreeCheck {
 public:
  TreeCheck(const Latest& keys, const Lessor& leases, int64_t revision)
      : keys_(keys), leases_(leases), revision_(revision) {}

  absl::Status Run() {
    const std::optional<RecordView> marker = Find(tree::kTreeFormatKey, Values::kRead);
    if (!marker || marker->value != tree::kTreeFormat || marker->lease != 0) {
      return BrokenKey(tree::kTreeFormatKey, "names a format that this version does not support");
    }
    for (const std::string_view path : tree::kSystemPaths) {
      const std::optional<NodeRecord> node = FindNode(path);
      if (!node || node->kind != NodeKind::kPersistent) {
        return BrokenKey(tree::RecordKey(path), "is missing, or is not a persistent node");
      }
    }
    absl::Status status = Each(tree::kSessionKeys, &TreeCheck::CheckSession);
    if (status.ok()) status = Each(tree::kRecordKeys, &TreeCheck::CheckNode);
    if (status.ok()) status = CheckParent();
    if (!status.ok()) return status;
    if (missing_children_ != 0) return absl::DataLossError("all children of a node are missing");
    keys_.Scan(tree::kTreeKeys, Values::kMayOmit, [this](std::string_view, const RecordView&) {
      --expected_keys_;
      return true;
    });
    if (expected_keys_ == 0) return absl::OkStatus();
    return absl::DataLossError(
        fmt::format("{} key(s) belong to no node or session", -expected_keys_));
  }

 private:
  absl::Status Each(const KeySpan& span,
                    absl::Status (TreeCheck::*check)(std::string_view, const RecordView&)) {
    absl::Status status;
    keys_.Scan(span, Values::kRead, [&](std::string_view key, const RecordView& record) {
      status = (this->*check)(key, record);
      return status.ok();
    });
    return status;
  }

  // The value is valid until the next lookup.
  std::optional<RecordView> Find(std::string_view key, Values values = Values::kMayOmit) const {
    const std::optional<std::string_view> stored = keys_.Get(key, values);
    return stored ? std::optional(ReadRecord(*stored, key)) : std::nullopt;
  }

  std::optional<NodeRecord> FindNode(std::string_view path) const {
    const std::optional<RecordView> record = Find(tree::RecordKey(path), Values::kRead);
    return record ? tree::DecodeNode(record->value) : std::nullopt;
  }

  absl::Status CheckSession(std::string_view key, const RecordView& record) {
    if (record.lease == 0 || key != tree::SessionKey(record.lease) ||
        !leases_.Exists(record.lease)) {
      return BrokenKey(key, "is not attached to the lease of its session");
    }
    ++expected_keys_;
    const bool decodes = tree::DecodeSession(record.value, record.mod.main).has_value();
    return decodes ? absl::OkStatus() : BrokenKey(key, "is not the record of a session");
  }

  absl::Status CheckNode(std::string_view key, const RecordView& record) {
    const std::optional<tree::ChildKey> child = tree::ParseChildKey(key);
    const std::string path = child ? child->Path() : "/";
    const std::optional<NodeRecord> node = tree::DecodeNode(record.value);
    if (!tree::IsValidPath(path) || key != tree::RecordKey(path) || !node || node->children < 0 ||
        !IsStoredAcl(node->acl)) {
      return BrokenKey(key, "is not the record of a node");
    }
    if (std::max({node->czxid, node->mzxid, node->pzxid}) > revision_) {
      return BrokenKey(key, "has a zxid above the store's revision");
    }
    const bool is_ephemeral = node->kind == NodeKind::kEphemeral;
    if (record.lease != node->owner || is_ephemeral != (node->owner != 0) ||
        (is_ephemeral && !Find(tree::SessionKey(node->owner)))) {
      return BrokenKey(key, "does not match the session of its node");
    }
    if (absl::Status status = CheckOtherKeys(path, *node); !status.ok()) return status;
    missing_children_ += node->children;
    if (!child) return absl::OkStatus();
    // The children of a node are adjacent.
    if (const std::string_view parent = tree::ParentOf(path); parent != parent_) {
      if (absl::Status status = CheckParent(); !status.ok()) return status;
      parent_ = parent;
      children_ = 0;
    }
    ++children_;
    --missing_children_;
    return absl::OkStatus();
  }

  absl::Status CheckOtherKeys(std::string_view path, const NodeRecord& node) {
    expected_keys_ += 1 + node.has_data_key() + node.has_reap_key();
    if (node.has_data_key()) {
      const std::optional<RecordView> data = Find(tree::DataKey(path));
      if (!data || data->lease != node.owner ||
          data->value_bytes() != static_cast<uint64_t>(node.data_length)) {
        return BrokenKey(tree::DataKey(path), "is missing, or does not match its node");
      }
    }
    if (node.has_reap_key()) {
      const std::optional<RecordView> reap = Find(tree::ReapKey(path));
      if (!reap || reap->lease != 0) {
        return BrokenKey(tree::ReapKey(path), "is missing, or has a lease");
      }
    }
    return absl::OkStatus();
  }

  absl::Status CheckParent() const {
    if (children_ == 0) return absl::OkStatus();
    const std::optional<NodeRecord> node = FindNode(parent_);
    if (node && node->kind != NodeKind::kEphemeral && node->children == children_) {
      return absl::OkStatus();
    }
    return BrokenKey(tree::RecordKey(parent_),
                     fmt::format("is missing, or is not the parent of {} node(s)", children_));
  }

  const Latest& keys_;
  const Lessor& leases_;
  const int64_t revision_;
  std::string parent_;            // of the last node
  int64_t children_ = 0;          // of `parent_`, so far
  int64_t missing_children_ = 0;  // that records count, less those that were found
  int64_t expected_keys_ = 1;     // with the marker
};

}  // namespace

bool HasTreeMarker(const Latest& keys) {
  return keys.Get(tree::kTreeFormatKey, Values::kMayOmit).has_value();
}

absl::Status CheckTree(const Latest& keys, const Lessor& leases, int64_t revision) {
  return TreeCheck(keys, leases, revision).Run();
}

}  // namespace conclave::kv
