// A store in the test's own process that says what makes a client go on: every transaction
// succeeds, every lease lives, nothing ever changes. For tests of how the library begins and ends.
// Tests only, any thread.
#pragma once

#include <grpcpp/generic/async_generic_service.h>
#include <grpcpp/security/server_credentials.h>
#include <grpcpp/server.h>
#include <grpcpp/server_builder.h>

#include <memory>
#include <string>
#include <vector>

#include "client/proto/rpc.pb.h"

namespace conclave::core {

class FakeStore {
 public:
  static constexpr int64_t kRevision = 2;

  FakeStore() {
    grpc::ServerBuilder builder;
    builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port_);
    builder.RegisterCallbackGenericService(&service_);
    server_ = builder.BuildAndStart();
  }
  ~FakeStore() { server_->Shutdown(std::chrono::system_clock::now()); }
  FakeStore(const FakeStore&) = delete;
  FakeStore& operator=(const FakeStore&) = delete;

  std::string endpoint() const { return "127.0.0.1:" + std::to_string(port_); }

 private:
  static std::string AnswerTo(const std::string& method, const std::string& message) {
    if (method.ends_with("LeaseGrant")) {
      wire::LeaseGrantRequest request;
      request.ParseFromString(message);
      wire::LeaseGrantResponse response;
      response.set_id(request.id());
      response.set_ttl(request.ttl());
      return response.SerializeAsString();
    }
    if (method.ends_with("LeaseKeepAlive")) {
      wire::LeaseKeepAliveRequest request;
      request.ParseFromString(message);
      wire::LeaseKeepAliveResponse response;
      response.set_id(request.id());
      response.set_ttl(10);
      return response.SerializeAsString();
    }
    if (method.ends_with("Watch")) {
      wire::WatchRequest request;
      request.ParseFromString(message);
      wire::WatchResponse response;
      // A lower revision would look like a restored cluster, and a lock would be lost.
      response.mutable_header()->set_revision(kRevision);
      response.set_created(request.has_create_request());
      response.set_canceled(request.has_cancel_request());
      response.set_watch_id(request.has_create_request() ? request.create_request().watch_id()
                                                         : request.cancel_request().watch_id());
      return response.SerializeAsString();
    }
    if (method.ends_with("/Range")) {
      wire::RangeResponse response;
      response.mutable_header()->set_revision(kRevision);
      return response.SerializeAsString();
    }
    if (!method.ends_with("Txn")) return {};
    wire::TxnRequest request;
    request.ParseFromString(message);
    wire::TxnResponse response;
    response.mutable_header()->set_revision(kRevision);
    response.set_succeeded(true);
    for (const wire::RequestOp& op : request.success()) {
      wire::ResponseOp& answer = *response.add_responses();
      if (op.has_request_put()) answer.mutable_response_put();
      if (op.has_request_range()) answer.mutable_response_range();
      if (op.has_request_delete_range()) answer.mutable_response_delete_range();
    }
    return response.SerializeAsString();
  }

  // Answers each message at once; what takes a stream stays open.
  class Call : public grpc::ServerGenericBidiReactor {
   public:
    explicit Call(std::string method)
        : method_(std::move(method)),
          stays_(method_.ends_with("Watch") || method_.ends_with("KeepAlive")) {
      StartRead(&message_);
    }
    void OnReadDone(bool ok) override {
      if (!ok) return Finish(grpc::Status::OK);
      std::vector<grpc::Slice> slices;
      std::string message;
      if (message_.Dump(&slices).ok()) {
        for (const grpc::Slice& slice : slices) {
          message.append(reinterpret_cast<const char*>(slice.begin()), slice.size());
        }
      }
      const grpc::Slice answer(AnswerTo(method_, message));
      answer_ = grpc::ByteBuffer(&answer, 1);
      if (!stays_) return StartWriteAndFinish(&answer_, {}, grpc::Status::OK);
      StartWrite(&answer_);
    }
    void OnWriteDone(bool ok) override {
      if (!ok) return Finish(grpc::Status::OK);
      message_.Clear();
      StartRead(&message_);
    }
    void OnDone() override { delete this; }

   private:
    const std::string method_;
    const bool stays_;
    grpc::ByteBuffer message_;
    grpc::ByteBuffer answer_;
  };

  class Service : public grpc::CallbackGenericService {
   public:
    grpc::ServerGenericBidiReactor* CreateReactor(
        grpc::GenericCallbackServerContext* context) override {
      return new Call(context->method());
    }
  };

  int port_ = 0;
  Service service_;
  std::unique_ptr<grpc::Server> server_;
};

}  // namespace conclave::core
