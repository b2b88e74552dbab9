// Tests only: the real folder store and the real S3 store, over system calls and an HTTP client
// that fail on request. Nothing here sleeps or opens a socket.
#pragma once

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <cerrno>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "absl/strings/str_replace.h"
#include "server/backup/agent/s3_store.h"
#include "server/backup/agent/workspace.h"

namespace conclave::backup {

enum class Backend { kFolder, kS3 };

enum class StorageFault {
  kDenied,
  kFull,
  kUnmounted,  // everything is "not found", including the folder or the bucket
  kThrottled,
  kAnswerLost,  // the call takes effect
  kBroken,      // an I/O error, or an error page with status 200
};

class FaultyStorage : public ObjectStore {
 public:
  // A call is one of ObjectStore, and a step is a system call or an HTTP request.
  int calls = 0;
  int steps = 0;
  int injected = 0;
  std::function<bool()> fails = [] { return false; };  // is asked before each step

  FaultyStorage(Backend backend, StorageFault fault, std::chrono::nanoseconds read_limit = {})
      : fault_(fault) {
    const RetryPolicy retry{.read_limit = read_limit, .sleeps = false};
    if (backend == Backend::kFolder) {
      store_ = *OpenFolderStore(folder_->PathOf("."), /*create=*/true, retry,
                                std::bind_front(&FaultyStorage::SystemCall, this));
      return;
    }
    S3Settings settings;
    settings.bucket_url = kBucketUrl;
    settings.credentials = {.key_id = "id", .secret = "secret"};
    store_ = *OpenS3Store(settings, std::bind_front(&FaultyStorage::Request, this), retry);
  }

  absl::Status Put(const std::string& key, std::string_view bytes) override {
    ++calls;
    return store_->Put(key, bytes);
  }
  absl::StatusOr<std::string> Get(const std::string& key) override {
    const std::lock_guard lock(mutex_);
    ++calls;
    return store_->Get(key);
  }
  absl::Status Remove(const std::string& key) override {
    ++calls;
    return store_->Remove(key);
  }
  absl::Status List(Visit visit) override {
    ++calls;
    return store_->List(visit);
  }

 private:
  static constexpr std::string_view kBucketUrl = "http://s3.test/bucket";

  bool Injects(bool needs_space) {
    ++steps;
    if (!fails() || (fault_ == StorageFault::kFull && !needs_space)) return false;
    ++injected;
    return true;
  }

  int SystemCall(std::string_view name, absl::FunctionRef<int()> call) {
    const auto perform = [&] { return name == "sync" ? 0 : call(); };
    // The archive's own folder stays visible, so that a fault reaches the calls on its objects.
    if (name == "access" && fault_ != StorageFault::kUnmounted) return call();
    if (!Injects(name == "write" || name == "sync" || name == "rename")) return perform();
    if (fault_ == StorageFault::kAnswerLost) perform();
    constexpr int kErrors[] = {EACCES, ENOSPC, ENOENT, EAGAIN, ESTALE, EIO};  // as StorageFault
    return kErrors[static_cast<int>(fault_)];
  }

  static HttpResponse Error(long status, std::string_view code) {
    return {.status = status, .body = fmt::format("<Error><Code>{}</Code></Error>", code)};
  }

  absl::StatusOr<HttpResponse> Request(const HttpRequest& request) {
    if (!Injects(request.method == "PUT")) return Serve(request);
    switch (fault_) {
      case StorageFault::kDenied:
        return Error(403, "AccessDenied");
      case StorageFault::kFull:
        return steps % 2 == 0 ? Error(507, "XMinioStorageFull") : Error(403, "QuotaExceeded");
      case StorageFault::kUnmounted:
        return steps % 2 == 0 ? Error(404, "NoSuchBucket") : HttpResponse{404, "no such route"};
      case StorageFault::kThrottled:
        return Error(503, "SlowDown");
      case StorageFault::kBroken:
        return Error(200, "InternalError");
      case StorageFault::kAnswerLost:
        Serve(request);
    }
    return absl::UnavailableError("connection reset");
  }

  // The bucket never overwrites an object.
  HttpResponse Serve(const HttpRequest& request) {
    const std::string key = request.url.substr(kBucketUrl.size() + 1);
    if (key.starts_with('?')) return Page(key);
    if (request.method == "GET") {
      return objects_.contains(key) ? HttpResponse{200, objects_[key]} : Error(404, "NoSuchKey");
    }
    if (request.method == "DELETE") {
      objects_.erase(key);
    } else if (!objects_.emplace(key, request.body).second) {
      return Error(403, "RetentionPolicyNotMet");
    }
    return {.status = 200};
  }

  // Returns two objects of a listing.
  HttpResponse Page(const std::string& query) const {
    std::string last;
    if (query.starts_with("?continuation-token=")) {
      last = absl::StrReplaceAll(query.substr(0, query.find('&')).substr(query.find('=') + 1),
                                 {{"%2F", "/"}});
    }
    std::string page;
    auto next = objects_.upper_bound(last);
    for (int i = 0; i < 2 && next != objects_.end(); ++i, ++next) {
      last = next->first;
      page += fmt::format("<Contents><Key>{}</Key></Contents>", last);
    }
    return {200, fmt::format("<ListBucketResult>{}<IsTruncated>{}</IsTruncated>"
                             "<NextContinuationToken>{}</NextContinuationToken></ListBucketResult>",
                             page, next != objects_.end(), last)};
  }

  const StorageFault fault_;
  const std::unique_ptr<ScratchFolder> folder_ = *ScratchFolder::Create(::testing::TempDir());
  std::map<std::string, std::string> objects_;
  std::mutex mutex_;
  std::unique_ptr<ObjectStore> store_;
};

}  // namespace conclave::backup
