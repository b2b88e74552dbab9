// A gRPC server on loopback for tests of the transport, in their own process. What it does depends
// on the method that is called. Any thread.
#pragma once

#include <grpcpp/generic/async_generic_service.h>
#include <grpcpp/security/server_credentials.h>
#include <grpcpp/server.h>
#include <grpcpp/server_builder.h>

#include <atomic>
#include <chrono>
#include <memory>
#include <string>

namespace conclave::core {

inline constexpr int kFloodMessages = 1000;
inline constexpr std::size_t kFloodMessageBytes = 64 << 10;

class GenericTestServer {
 public:
  explicit GenericTestServer(const std::string& address = "127.0.0.1:0")
      : address_(address), service_(this) {
    grpc::ServerBuilder builder;
    builder.AddListeningPort(address, grpc::InsecureServerCredentials(), &port_);
    builder.SetMaxReceiveMessageSize(-1);
    builder.RegisterCallbackGenericService(&service_);
    server_ = builder.BuildAndStart();
  }
  ~GenericTestServer() { Stop(); }

  std::string endpoint() const { return "127.0.0.1:" + std::to_string(port_); }
  int port() const { return port_; }
  // Messages of all floods that grpc++ has taken for sending.
  int flooded() const { return flooded_; }
  // Calls of "/test/Silence" that have arrived.
  int silent_calls() const { return silent_calls_; }
  // Returns how many of those have been cancelled.
  int cancelled_calls() const { return cancelled_calls_; }
  // Ends all connections and calls.
  void Stop() { server_->Shutdown(std::chrono::system_clock::now()); }

 private:
  // "/test/Echo" answers each message with the same, and ends when the client has no more.
  class Echo : public grpc::ServerGenericBidiReactor {
   public:
    Echo() { StartRead(&message_); }
    void OnReadDone(bool ok) override {
      if (!ok) return Finish(grpc::Status::OK);
      StartWrite(&message_);
    }
    void OnWriteDone(bool ok) override {
      if (!ok) return Finish(grpc::Status::OK);
      message_.Clear();
      StartRead(&message_);
    }
    void OnDone() override { delete this; }

   private:
    grpc::ByteBuffer message_;
  };

  // "/test/Flood" sends kFloodMessages as fast as it can.
  class Flood : public grpc::ServerGenericBidiReactor {
   public:
    explicit Flood(std::atomic<int>* flooded) : flooded_(flooded) {
      const grpc::Slice slice(std::string(kFloodMessageBytes, 'x'));
      message_ = grpc::ByteBuffer(&slice, 1);
      StartWrite(&message_);
    }
    void OnWriteDone(bool ok) override {
      if (ok) ++*flooded_;
      if (!ok || ++sent_ == kFloodMessages) return Finish(grpc::Status::OK);
      StartWrite(&message_);
    }
    void OnDone() override { delete this; }

   private:
    std::atomic<int>* const flooded_;
    int sent_ = 0;
    grpc::ByteBuffer message_;
  };

  // "/test/Silence" says nothing until the call is given up.
  class Silence : public grpc::ServerGenericBidiReactor {
   public:
    explicit Silence(std::atomic<int>* cancelled) : cancelled_(cancelled) {}
    void OnCancel() override {
      ++*cancelled_;
      Finish(grpc::Status::CANCELLED);
    }
    void OnDone() override { delete this; }

   private:
    std::atomic<int>* const cancelled_;
  };

  // Fails with a text that describes the call: "/test/Authority" with its :authority, "/test/Peer"
  // with the client's address and port, and "/test/Server" with the server's own address.
  class Describe : public grpc::ServerGenericBidiReactor {
   public:
    explicit Describe(const std::string& text) { Finish({grpc::StatusCode::ABORTED, text}); }
    void OnDone() override { delete this; }
  };

  // "/test/Refuse" ends with the value of the metadata "why".
  class Refuse : public grpc::ServerGenericBidiReactor {
   public:
    explicit Refuse(const grpc::CallbackServerContext& context) {
      const auto why = context.client_metadata().find("why");
      const bool given = why != context.client_metadata().end();
      Finish({grpc::StatusCode::FAILED_PRECONDITION,
              given ? std::string(why->second.data(), why->second.size()) : "no reason"});
    }
    void OnDone() override { delete this; }
  };

  class Service : public grpc::CallbackGenericService {
   public:
    explicit Service(GenericTestServer* server) : server_(server) {}
    grpc::ServerGenericBidiReactor* CreateReactor(
        grpc::GenericCallbackServerContext* context) override {
      if (context->method() == "/test/Echo") return new Echo;
      if (context->method() == "/test/Flood") return new Flood(&server_->flooded_);
      if (context->method() == "/test/Silence") {
        ++server_->silent_calls_;
        return new Silence(&server_->cancelled_calls_);
      }
      if (context->method() == "/test/Refuse") return new Refuse(*context);
      if (context->method() == "/test/Authority") return new Describe(context->host());
      if (context->method() == "/test/Peer") return new Describe(context->peer());
      if (context->method() == "/test/Server") return new Describe(server_->address_);
      return CallbackGenericService::CreateReactor(context);  // Unimplemented
    }

   private:
    GenericTestServer* const server_;
  };

  const std::string address_;
  int port_ = 0;
  std::atomic<int> flooded_ = 0;
  std::atomic<int> silent_calls_ = 0;
  std::atomic<int> cancelled_calls_ = 0;
  Service service_;
  std::unique_ptr<grpc::Server> server_;
};

}  // namespace conclave::core
