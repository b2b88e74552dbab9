#include "kvstore/backup/bolt_writer.h"

#include <algorithm>
#include <span>

#include "base/check.h"

namespace conclave::kv {
namespace {

// A page is written once it holds so much, with all that belongs to it. So what is left empty at
// its end is a sixteenth at most, however large the records are.
constexpr size_t kFullBytes = 64 << 10;

// bbolt panics when it rebalances a page whose parent has fewer children.
constexpr size_t kChildrenMin = 2;

// The first two and the last.
constexpr uint64_t kFixedPages = 3;
// Each level of each bucket ends with a page that may hold little.
constexpr uint64_t kLastPages = 16;

constexpr uint64_t PagesOf(uint64_t bytes) { return (bytes + kBoltPageBytes - 1) / kBoltPageBytes; }

}  // namespace

size_t BoltWriter::OpenPage::BytesOfLast(size_t count) const {
  size_t sum = 0;
  for (const Element& element : std::span(elements).last(count)) {
    sum += element.key_bytes + element.value_bytes;
  }
  return sum;
}

uint64_t BoltWriter::PagesFor(uint64_t record_bytes) {
  // Pages name those below them by their first keys: less than the rest of the fifteenth.
  return PagesOf(record_bytes + record_bytes / 15) + kFixedPages + kLastPages;
}

BoltWriter::BoltWriter(uint64_t pages) : pages_(pages) {
  CHECK(pages > kFixedPages);
  WriteMetas();
}

void BoltWriter::WriteMetas() {
  for (const uint64_t page : {0, 1}) {
    PutBoltPageHeader({.page = page, .kind = BoltPageKind::kMeta}, written_);
    PutBoltMeta({.root = pages_ - 1, .pages = pages_, .transaction = 2 - page}, written_);
    written_.resize((page + 1) * kBoltPageBytes);
  }
  next_page_ = 2;
}

void BoltWriter::BeginBucket(std::string_view name) {
  CHECK(levels_.empty());
  buckets_.push_back({.name = std::string(name)});
  levels_.emplace_back();
}

void BoltWriter::Add(std::string_view key, std::string_view value) {
  CHECK(!key.empty() && key.size() <= kBoltKeyBytesMax);
  AddTo(0, key, value, 0);
}

void BoltWriter::AddTo(size_t level, std::string_view key, std::string_view value, uint64_t child) {
  if (level == levels_.size()) levels_.emplace_back();
  OpenPage& page = levels_[level];
  page.elements.push_back({.key_bytes = static_cast<uint32_t>(key.size()),
                           .value_bytes = static_cast<uint32_t>(value.size()),
                           .child = child});
  page.bytes.append(key).append(value);
  // A full branch is written only when the next one has enough children, because any child may be
  // the last.
  const size_t kept = level == 0 ? 0 : kChildrenMin;
  if (page.elements.size() < 2 * kept) return;
  const size_t bytes = (page.elements.size() - kept) * kBoltElementBytes + page.bytes.size() -
                       page.BytesOfLast(kept);
  if (bytes >= kFullBytes) Close(level, kept);
}

void BoltWriter::Close(size_t level, size_t kept) {
  OpenPage& page = levels_[level];
  const std::span<const Element> last = std::span(page.elements).last(kept);
  const OpenPage next{.elements = {last.begin(), last.end()},
                      .bytes = page.bytes.substr(page.bytes.size() - page.BytesOfLast(kept))};
  page.elements.resize(page.elements.size() - kept);
  page.bytes.resize(page.bytes.size() - next.bytes.size());
  const uint64_t number = Write(level == 0 ? BoltPageKind::kLeaf : BoltPageKind::kBranch, page);
  const std::string first_key = page.bytes.substr(0, page.elements.front().key_bytes);
  page = next;  // a copy, so that the page keeps its buffers
  AddTo(level + 1, first_key, {}, number);
}

void BoltWriter::EndBucket() {
  size_t level = 0;
  for (; level + 1 < levels_.size(); ++level) {
    if (!levels_[level].elements.empty()) Close(level, /*kept=*/0);
  }
  // Nothing is above this one, so it is the root, unless all it says is where that is.
  const OpenPage& top = levels_[level];
  const bool only_names_root = level > 0 && top.elements.size() == 1;
  buckets_.back().root = only_names_root
                             ? top.elements.front().child
                             : Write(level == 0 ? BoltPageKind::kLeaf : BoltPageKind::kBranch, top);
  levels_.clear();
}

uint64_t BoltWriter::Write(BoltPageKind kind, const OpenPage& page, bool of_buckets) {
  const size_t head = kBoltPageHeaderBytes + page.elements.size() * kBoltElementBytes;
  const uint64_t pages = PagesOf(head + page.bytes.size());
  const uint64_t number = next_page_;
  // The last page is that of the buckets.
  if (too_small_ || number + pages > pages_ - (of_buckets ? 0 : 1)) {
    too_small_ = true;
    return 0;
  }
  const size_t begin = written_.size();
  PutBoltPageHeader({.page = number,
                     .kind = kind,
                     .elements = static_cast<uint16_t>(page.elements.size()),
                     .overflow = static_cast<uint32_t>(pages - 1)},
                    written_);
  size_t at = head;
  for (const Element& element : page.elements) {
    const auto position = static_cast<uint32_t>(at - (written_.size() - begin));
    if (kind == BoltPageKind::kLeaf) {
      PutBoltLeafElement({.is_bucket = of_buckets ? 1u : 0u,
                          .position = position,
                          .key_bytes = element.key_bytes,
                          .value_bytes = element.value_bytes},
                         written_);
    } else {
      PutBoltBranchElement(
          {.position = position, .key_bytes = element.key_bytes, .child = element.child}, written_);
    }
    at += element.key_bytes + element.value_bytes;
  }
  written_.append(page.bytes);
  written_.resize(begin + pages * kBoltPageBytes);
  next_page_ += pages;
  return number;
}

void BoltWriter::Complete(size_t bytes) {
  CHECK(levels_.empty());
  if (too_small_ || complete()) return;
  const uint64_t free = std::min<uint64_t>(pages_ - 1 - next_page_, PagesOf(bytes));
  written_.resize(written_.size() + free * kBoltPageBytes);
  next_page_ += free;
  if (next_page_ == pages_ - 1) WriteRoot();
}

void BoltWriter::WriteRoot() {
  std::ranges::sort(buckets_, {}, &Bucket::name);
  OpenPage page;
  for (const Bucket& bucket : buckets_) {
    page.elements.push_back({.key_bytes = static_cast<uint32_t>(bucket.name.size()),
                             .value_bytes = static_cast<uint32_t>(kBoltBucketBytes)});
    page.bytes.append(bucket.name);
    PutFixed64(page.bytes, bucket.root);
    PutFixed64(page.bytes, 0);  // its sequence
  }
  Write(BoltPageKind::kLeaf, page, /*of_buckets=*/true);
}

}  // namespace conclave::kv
