// Reads an image of a bbolt database as a whole, and strictly: every page where it should be, every
// key in its order, all leaves at one depth. For tests, which hold what is written against it.
#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvstore/backup/bolt_format.h"

namespace conclave::kv {

struct WalkedImage {
  using Records = std::vector<std::pair<std::string, std::string>>;
  std::map<std::string, Records, std::less<>> buckets;
  uint64_t pages = 0;
  uint64_t used_pages = 0;  // that something refers to, with the first two
  size_t depth = 0;         // of the deepest bucket; 1: a leaf
};

class ImageWalker {
 public:
  static absl::StatusOr<WalkedImage> Walk(std::string_view image) {
    ImageWalker walker(image);
    walker.Begin();
    if (walker.error_.empty()) walker.WalkRoot();
    if (!walker.error_.empty()) return absl::DataLossError(walker.error_);
    return std::move(walker.walked_);
  }

 private:
  explicit ImageWalker(std::string_view image) : image_(image) {}

  void Begin() {
    BoltMeta second;
    if (image_.size() < 3 * kBoltPageBytes || !Meta(0, meta_) || !Meta(1, second)) {
      return Fail("no meta pages");
    }
    if (image_.size() != meta_.pages * kBoltPageBytes) return Fail("another size than it says");
    if (second.transaction + 1 != meta_.transaction || second.root != meta_.root) {
      return Fail("the meta pages do not fit together");
    }
    walked_.pages = meta_.pages;
    walked_.used_pages = 2;
    used_.resize(meta_.pages);
    used_[0] = used_[1] = true;
  }

  bool Meta(uint64_t page, BoltMeta& meta) const {
    const char* const at = image_.data() + page * kBoltPageBytes;
    const BoltPageHeader header = LoadBoltPageHeader(at);
    return header.page == page && header.kind == BoltPageKind::kMeta &&
           LoadBoltMeta(at + kBoltPageHeaderBytes, meta);
  }

  void Fail(std::string_view what) {
    if (error_.empty()) error_ = what;
  }

  // The page with all that belongs to it; empty if there is none.
  std::string_view Page(uint64_t number, BoltPageHeader& header) {
    if (number < 2 || number >= meta_.pages) {
      Fail(fmt::format("there is no page {}", number));
      return {};
    }
    header = LoadBoltPageHeader(image_.data() + number * kBoltPageBytes);
    const uint64_t end = number + 1 + header.overflow;
    if (header.page != number || end > meta_.pages) {
      Fail(fmt::format("page {} has a wrong header", number));
      return {};
    }
    for (uint64_t page = number; page < end; ++page) {
      if (used_[page]) Fail(fmt::format("page {} is used twice", page));
      used_[page] = true;
      ++walked_.used_pages;
    }
    return image_.substr(number * kBoltPageBytes, (end - number) * kBoltPageBytes);
  }

  static std::string_view Bytes(std::string_view page, size_t element, uint32_t position,
                                uint32_t size) {
    const size_t begin = kBoltPageHeaderBytes + element * kBoltElementBytes + position;
    return begin + size <= page.size() ? page.substr(begin, size) : std::string_view();
  }

  void WalkRoot() {
    BoltPageHeader header;
    const std::string_view page = Page(meta_.root, header);
    std::string last;
    for (size_t i = 0; i < header.elements && !page.empty(); ++i) {
      const BoltLeafElement element =
          LoadBoltLeafElement(page.data() + kBoltPageHeaderBytes + i * kBoltElementBytes);
      const std::string name(Bytes(page, i, element.position, element.key_bytes));
      const std::string_view value =
          Bytes(page, i, element.position + element.key_bytes, element.value_bytes);
      if (element.is_bucket != 1 || value.size() != kBoltBucketBytes || name <= last) {
        return Fail("the last page does not name buckets in order");
      }
      last = name;
      leaf_depth_.reset();
      records_ = &walked_.buckets[name];
      WalkPage(LoadFixed64(value.data()), 1, std::nullopt);
    }
  }

  void WalkPage(uint64_t number, size_t depth, std::optional<std::string> first_key) {
    BoltPageHeader header;
    const std::string_view page = Page(number, header);
    if (!error_.empty()) return;
    if (header.elements == 0 && depth > 1) return Fail("an empty page below a branch");
    walked_.depth = std::max(walked_.depth, depth);
    if (header.kind == BoltPageKind::kLeaf) {
      if (leaf_depth_.value_or(depth) != depth) return Fail("leaves at two depths");
      leaf_depth_ = depth;
    } else if (header.kind != BoltPageKind::kBranch || header.elements == 0) {
      return Fail(fmt::format("page {} is no part of a tree", number));
    } else if (header.elements == 1) {
      return Fail(fmt::format("branch page {} has one child, on which bbolt panics", number));
    }
    for (size_t i = 0; i < header.elements && error_.empty(); ++i) {
      const char* const at = page.data() + kBoltPageHeaderBytes + i * kBoltElementBytes;
      std::string key;
      if (header.kind == BoltPageKind::kLeaf) {
        const BoltLeafElement element = LoadBoltLeafElement(at);
        key = Bytes(page, i, element.position, element.key_bytes);
        AddRecord(key, Bytes(page, i, element.position + element.key_bytes, element.value_bytes));
      } else {
        const BoltBranchElement element = LoadBoltBranchElement(at);
        key = Bytes(page, i, element.position, element.key_bytes);
        WalkPage(element.child, depth + 1, key);
      }
      if (i == 0 && first_key && key != *first_key) Fail("a branch with another key than its page");
    }
  }

  void AddRecord(const std::string& key, std::string_view value) {
    if (key.empty() || (!records_->empty() && key <= records_->back().first)) {
      return Fail("keys out of order");
    }
    records_->emplace_back(key, value);
  }

  const std::string_view image_;
  std::string error_;
  BoltMeta meta_;
  std::vector<bool> used_;
  std::optional<size_t> leaf_depth_;
  WalkedImage::Records* records_ = nullptr;
  WalkedImage walked_;
};

}  // namespace conclave::kv
