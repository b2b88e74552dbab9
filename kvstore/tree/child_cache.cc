#include "kvstore/tree/child_cache.h"

#include <utility>

namespace conclave::kv::tree {
namespace {

size_t BytesOfString(std::string_view text) { return text.size() + 64; }

}  // namespace

size_t ChildCache::BytesOf(std::string_view prefix, const Names& names) {
  size_t bytes = 2 * BytesOfString(prefix);
  for (const std::string& name : names) bytes += BytesOfString(name);
  return bytes;
}

const ChildCache::Names* ChildCache::Find(std::string_view prefix) const {
  const auto found = lists_.find(prefix);
  return found == lists_.end() ? nullptr : &found->second;
}

void ChildCache::Put(std::string prefix, Names names) {
  const size_t bytes = BytesOf(prefix, names);
  if (bytes > bytes_max_) return;
  if (bytes_ + bytes > bytes_max_) Clear();
  bytes_ += bytes;
  lists_.emplace(std::move(prefix), std::move(names));
}

void ChildCache::OnCreated(const ChildKey& child) {
  const auto found = lists_.find(child.prefix);
  if (found == lists_.end()) return;
  found->second.emplace(child.name);
  bytes_ += BytesOfString(child.name);
  if (found->second.size() > kNamesMax) {
    bytes_ -= BytesOf(found->first, found->second);
    lists_.erase(found);
  }
  if (bytes_ > bytes_max_) Clear();
}

void ChildCache::OnDeleted(const ChildKey& child) {
  const auto found = lists_.find(child.prefix);
  if (found != lists_.end()) bytes_ -= found->second.erase(child.name) * BytesOfString(child.name);
}

void ChildCache::Clear() {
  lists_.clear();
  bytes_ = 0;
}

}  // namespace conclave::kv::tree
