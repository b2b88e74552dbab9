#include "kvstore/backup/bolt_reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "base/coding.h"
#include "base/text.h"

namespace conclave::kv {
namespace {

// Far above what any page of etcd has: a leaf holds two or three values, each as large as a request
// may be, and a branch some hundred short keys.
constexpr uint64_t kLeafBytesMax = 256 << 20;
constexpr uint64_t kBranchBytesMax = 4 << 20;
// A tree of more pages than a file can have is lower.
constexpr size_t kDepthMax = 32;
// etcd has eleven.
constexpr size_t kBucketsMax = 1000;

template <typename... Parts>
absl::Status Damaged(uint64_t page, fmt::format_string<Parts...> expected, Parts&&... parts) {
  return absl::DataLossError(fmt::format("page {} of the database is corrupt: expected {}", page,
                                         fmt::format(expected, std::forward<Parts>(parts)...)));
}

absl::Status ReadWhole(File& file, uint64_t page, uint64_t offset, size_t size, std::string& out) {
  out.resize(size);
  const absl::StatusOr<size_t> read = file.ReadInto(offset, size, out.data());
  if (!read.ok()) return read.status();
  return *read == size ? absl::OkStatus() : Damaged(page, "the page to exist");
}

bool IsPageSize(uint32_t bytes) {
  return bytes >= kBoltPageBytesMin && bytes <= kBoltPageBytesMax && (bytes & (bytes - 1)) == 0;
}

// What an element points to; nullopt if that is not within the page.
std::optional<std::string_view> Within(std::string_view page, uint64_t begin, uint64_t size) {
  if (begin > page.size() || size > page.size() - begin) return std::nullopt;
  return page.substr(begin, size);
}

bool IsKey(std::string_view key) { return !key.empty() && key.size() <= kBoltKeyBytesMax; }

}  // namespace

// A page on the way from the root to a leaf.
struct BoltReader::Step {
  uint64_t number = 0;
  BoltPageHeader header;
  std::string bytes;  // with those that belong to it
  size_t next = 0;    // the element to be looked at
};

// Goes once through all leaves below a page.
class BoltReader::Walk {
 public:
  // Gets whether an element is a bucket.
  using VisitElement =
      absl::FunctionRef<absl::Status(bool is_bucket, std::string_view key, std::string_view value)>;

  Walk(File& file, const BoltMeta& meta, VisitElement visit)
      : file_(file), meta_(meta), visit_(visit) {}

  absl::Status RunFrom(uint64_t root) {
    absl::Status status = Descend(root);
    while (status.ok() && !path_.empty()) {
      Step& step = path_.back();
      if (step.header.kind == BoltPageKind::kLeaf) {
        status = VisitLeaf(step);
        path_.pop_back();
      } else if (step.next == step.header.elements) {
        path_.pop_back();
      } else {
        status = EnterChild(step);
      }
    }
    return status;
  }

  // Of a bucket that lies in a value.
  absl::Status RunInline(std::string bytes) {
    Step step;
    step.bytes = std::move(bytes);
    step.header = LoadBoltPageHeader(step.bytes.data());
    if (step.header.kind != BoltPageKind::kLeaf) return Damaged(0, "an inline bucket to be a leaf");
    return VisitLeaf(step);
  }

 private:
  absl::Status Descend(uint64_t page) {
    if (page < 2 || page >= meta_.pages) {
      return Damaged(page, "a page from 2 to {}", meta_.pages - 1);
    }
    if (path_.size() == kDepthMax) return Damaged(page, "a tree of {} levels at most", kDepthMax);
    Step step;
    step.number = page;
    absl::Status status =
        ReadWhole(file_, page, page * meta_.page_bytes, meta_.page_bytes, step.bytes);
    if (!status.ok()) return status;
    step.header = LoadBoltPageHeader(step.bytes.data());
    status = CheckHeader(page, step.header);
    if (!status.ok()) return status;
    const size_t bytes = (uint64_t{step.header.overflow} + 1) * meta_.page_bytes;
    if (bytes > step.bytes.size()) {
      status = ReadWhole(file_, page, page * meta_.page_bytes, bytes, step.bytes);
    }
    if (status.ok()) path_.push_back(std::move(step));
    return status;
  }

  absl::Status CheckHeader(uint64_t page, const BoltPageHeader& header) {
    if (header.page != page) return Damaged(page, "its own page number, found {}", header.page);
    const bool is_leaf = header.kind == BoltPageKind::kLeaf;
    if (!is_leaf && header.kind != BoltPageKind::kBranch)
      return Damaged(page, "a branch or a leaf");
    const uint64_t pages = uint64_t{header.overflow} + 1;
    if (pages > meta_.pages - page) return Damaged(page, "the page to end within the database");
    if (pages * meta_.page_bytes > (is_leaf ? kLeafBytesMax : kBranchBytesMax)) {
      return Damaged(page, "no more than {} MiB",
                     (is_leaf ? kLeafBytesMax : kBranchBytesMax) >> 20);
    }
    // Whatever the pages point to, there are only so many.
    pages_read_ += pages;
    if (pages_read_ > meta_.pages) return Damaged(page, "no page to be in the tree twice");
    if (header.elements == 0 && (!is_leaf || !path_.empty()))
      return Damaged(page, "at least one element");
    return absl::OkStatus();
  }

  absl::Status EnterChild(Step& step) {
    const uint64_t at = kBoltPageHeaderBytes + step.next * kBoltElementBytes;
    if (!Within(step.bytes, at, kBoltElementBytes))
      return Damaged(step.number, "all its elements to fit in the page");
    const BoltBranchElement element = LoadBoltBranchElement(step.bytes.data() + at);
    const auto key = Within(step.bytes, at + element.position, element.key_bytes);
    if (!key || !IsKey(*key))
      return Damaged(step.number, "keys of 1 to {} bytes", kBoltKeyBytesMax);
    if (const absl::Status status = Pass(step.number, *key, /*is_branch=*/true); !status.ok()) {
      return status;
    }
    ++step.next;
    return Descend(element.child);  // after which `step` may be elsewhere
  }

  absl::Status VisitLeaf(const Step& step) {
    if (leaf_depth_ == 0) leaf_depth_ = path_.size();
    if (leaf_depth_ != path_.size()) return Damaged(step.number, "all leaves at the same depth");
    for (size_t i = 0; i < step.header.elements; ++i) {
      const uint64_t at = kBoltPageHeaderBytes + i * kBoltElementBytes;
      if (!Within(step.bytes, at, kBoltElementBytes)) {
        return Damaged(step.number, "all its elements to fit in the page");
      }
      const BoltLeafElement element = LoadBoltLeafElement(step.bytes.data() + at);
      const uint64_t key_at = at + element.position;
      const auto key = Within(step.bytes, key_at, element.key_bytes);
      if (!key || !IsKey(*key)) {
        return Damaged(step.number, "keys of 1 to {} bytes", kBoltKeyBytesMax);
      }
      const auto value = Within(step.bytes, key_at + element.key_bytes, element.value_bytes);
      if (!value || element.is_bucket > 1)
        return Damaged(step.number, "values that fit in the page");
      absl::Status status = Pass(step.number, *key, /*is_branch=*/false);
      if (status.ok()) status = visit_(element.is_bucket == 1, *key, *value);
      if (!status.ok()) return status;
    }
    return absl::OkStatus();
  }

  // Keys ascend. A branch has the first key of each child, or one before it.
  absl::Status Pass(uint64_t page, std::string_view key, bool is_branch) {
    const bool ascends = may_repeat_ ? key >= last_key_ : key > last_key_;
    if (!ascends) return Damaged(page, "keys in ascending order");
    last_key_ = key;
    may_repeat_ = is_branch;
    return absl::OkStatus();
  }

  File& file_;
  const BoltMeta& meta_;
  const VisitElement visit_;
  std::vector<Step> path_;
  std::string last_key_;
  bool may_repeat_ = false;
  size_t leaf_depth_ = 0;
  uint64_t pages_read_ = 0;
};

absl::StatusOr<BoltReader> BoltReader::Open(File* file, uint64_t image_bytes) {
  BoltReader reader(file);
  if (absl::Status status = reader.FindMeta(image_bytes); !status.ok()) return status;
  const auto add = [&reader](bool is_bucket, std::string_view key, std::string_view value) {
    if (!is_bucket) return Damaged(reader.meta_.root, "only buckets at the top level");
    return reader.AddBucket(key, value);
  };
  absl::Status status = Walk(*file, reader.meta_, add).RunFrom(reader.meta_.root);
  if (!status.ok()) return status;
  return reader;
}

// The first two pages say where all is, and that in turn, so that one is always whole. Where the
// second is depends on the size of the pages, which only the first is sure to tell.
absl::Status BoltReader::FindMeta(uint64_t image_bytes) {
  bool found = false;
  std::string bytes;
  const auto look_at = [&](uint64_t offset) {
    BoltMeta meta;
    constexpr size_t kNeeded = kBoltPageHeaderBytes + kBoltMetaBytes;
    if (offset + kNeeded > image_bytes) return;
    if (!ReadWhole(*file_, 0, offset, kNeeded, bytes).ok()) return;
    if (!LoadBoltMeta(bytes.data() + kBoltPageHeaderBytes, meta)) return;
    if (!IsPageSize(meta.page_bytes) || (offset != 0 && offset != meta.page_bytes)) return;
    if (found && meta.transaction <= meta_.transaction) return;
    found = true;
    meta_ = meta;
  };
  look_at(0);
  for (uint64_t offset = kBoltPageBytesMin; offset <= kBoltPageBytesMax; offset *= 2) {
    look_at(offset);
  }
  if (!found) {
    return absl::DataLossError(
        "the file contains no snapshot of etcd or conclave, or its header is corrupt: expected a "
        "bbolt database");
  }
  if (meta_.pages < 3 || meta_.pages > image_bytes / meta_.page_bytes) {
    return absl::DataLossError(
        fmt::format("the file is truncated: expected {} pages of {} bytes, but it has {} bytes",
                    meta_.pages, meta_.page_bytes, image_bytes));
  }
  return absl::OkStatus();
}

absl::Status BoltReader::AddBucket(std::string_view name, std::string_view value) {
  if (buckets_.size() == kBucketsMax) {
    return Damaged(meta_.root, "{} buckets at most", kBucketsMax);
  }
  if (value.size() < kBoltBucketBytes) return Damaged(meta_.root, "each bucket to have a root");
  Bucket bucket{.name = std::string(name), .root = LoadFixed64(value.data()), .inline_page = {}};
  if (bucket.root == 0) {
    bucket.inline_page = value.substr(kBoltBucketBytes);
    const size_t bytes = bucket.inline_page.size();
    if (bytes < kBoltPageHeaderBytes || bytes > meta_.page_bytes) {
      return Damaged(meta_.root, "an inline bucket of at most one page");
    }
  }
  buckets_.push_back(std::move(bucket));
  return absl::OkStatus();
}

std::vector<std::string_view> BoltReader::BucketNames() const {
  std::vector<std::string_view> names;
  for (const Bucket& bucket : buckets_) names.push_back(bucket.name);
  return names;
}

absl::Status BoltReader::ReadBucket(std::string_view name, Visit visit) {
  const auto bucket = std::ranges::find(buckets_, name, &Bucket::name);
  if (bucket == buckets_.end()) return absl::OkStatus();
  const auto visit_record = [&](bool is_bucket, std::string_view key, std::string_view value) {
    if (is_bucket) return Damaged(bucket->root, "no bucket within \"{}\"", name);
    return visit(key, value);
  };
  Walk walk(*file_, meta_, visit_record);
  return bucket->root == 0 ? walk.RunInline(bucket->inline_page) : walk.RunFrom(bucket->root);
}

}  // namespace conclave::kv
