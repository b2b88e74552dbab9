#include "server/tls/stream.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/check.h"
#include "base/text.h"
#include "fmt/format.h"
#include "server/tls/certificates.h"

namespace conclave::server {

namespace {

// Sealed before the socket is asked to take it: four whole records.
constexpr size_t kBatchBytes = 4 * SSL3_RT_MAX_PLAIN_LENGTH;
// One call seals no more, so that a reader with much to read does not keep the lane for itself.
constexpr size_t kCallBytesMax = 1 << 20;
// A sixth of what AES-GCM bears in whole records: members stay connected for months.
constexpr uint64_t kKeyBytesMax = uint64_t{64} << 30;
// More than a batch and what it is wrapped in: the rest are answers that nobody reads.
constexpr size_t kSealedBytesMax = 2 * kBatchBytes;
// An emptied buffer larger than this gives its memory back: most connections are idle.
constexpr size_t kKeepCapacity = 4 << 10;

}  // namespace

TlsStream::TlsStream(std::shared_ptr<const TlsContext> context, TlsEnd end, const std::string& host,
                     std::unique_ptr<ByteStream> socket)
    : context_(std::move(context)),
      socket_(std::move(socket)),
      ssl_(context_->NewSession(&notes_)) {
  BIO* const bio = BIO_new(SocketMethod());
  CHECK(bio != nullptr);
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  SSL_set_bio(ssl_.get(), bio, bio);
  if (end == TlsEnd::kAcceptor) {
    SSL_set_accept_state(ssl_.get());
    return;
  }
  SSL_set_connect_state(ssl_.get());
  if (host.empty()) return;
  // An IP address is no name that a server could choose its certificate by.
  if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl_.get()), host.c_str()) == 1) return;
  ERR_clear_error();
  SSL_set_hostflags(ssl_.get(), X509_CHECK_FLAG_NEVER_CHECK_SUBJECT);
  const std::string name = host.substr(0, host.find(',', 1));
  CHECK(SSL_set1_host(ssl_.get(), name.c_str()) == 1);
  SSL_set_tlsext_host_name(ssl_.get(), name.c_str());
  if (name != host)
    X509_VERIFY_PARAM_add1_host(SSL_get0_param(ssl_.get()), &host[name.size() + 1], 0);
}

// ---- What OpenSSL takes for the network. ----

const BIO_METHOD* TlsStream::SocketMethod() {
  static const BIO_METHOD* const kMethod = [] {
    BIO_METHOD* const method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "stream");
    CHECK(method != nullptr);
    BIO_meth_set_read_ex(method, BioRead);
    BIO_meth_set_write_ex(method, BioWrite);
    BIO_meth_set_ctrl(method, BioControl);
    return method;
  }();
  return kMethod;
}

int TlsStream::BioRead(BIO* bio, char* to, size_t size, size_t* got) {
  auto* const self = static_cast<TlsStream*>(BIO_get_data(bio));
  BIO_clear_retry_flags(bio);
  *got = 0;
  if (self->socket_ended_ || !self->socket_failure_.ok()) return 0;
  const size_t portion = std::min(size, self->may_read_);
  if (portion > 0) {
    Input input = self->socket_->Read(to, portion, portion);
    // What is less than was asked for is all there is: no need to ask again.
    self->may_read_ = input.bytes < portion ? 0 : self->may_read_ - input.bytes;
    self->socket_ended_ = input.ended;
    self->socket_failure_ = std::move(input.failure);
    self->heard_ |= input.bytes > 0;
    *got = input.bytes;
  }
  if (*got > 0) return 1;
  if (!self->socket_ended_ && self->socket_failure_.ok()) BIO_set_retry_read(bio);
  return 0;
}

int TlsStream::BioWrite(BIO* bio, const char* from, size_t size, size_t* took) {
  BIO_clear_retry_flags(bio);
  static_cast<TlsStream*>(BIO_get_data(bio))->sealed_.append(from, size);
  *took = size;
  return 1;
}

long TlsStream::BioControl(BIO* bio, int command, long, void*) {
  if (command == BIO_CTRL_FLUSH) return 1;
  if (command == BIO_CTRL_EOF) {
    return static_cast<TlsStream*>(BIO_get_data(bio))->socket_ended_ ? 1 : 0;
  }
  return 0;
}

// ---- The handshake. ----

TlsStream::Progress TlsStream::Handshake() {
  Progress progress;
  may_read_ = SIZE_MAX;
  ERR_clear_error();
  const int result = SSL_do_handshake(ssl_.get());
  const int error = SSL_get_error(ssl_.get(), result);
  const bool waits = result != 1 && error == SSL_ERROR_WANT_READ;
  if (result != 1 && !waits) progress.failure = FailureOf(error);
  // Also what tells the other end why it is refused.
  const Output sent = Flush();
  if (!progress.failure.ok()) return progress;
  progress.failure = sent.failure;
  progress.wants_writable = sent.blocked;
  progress.done = result == 1 && sent.failure.ok() && !sent.blocked;
  if (!progress.done) return progress;
  // Not before: what is read ahead would be missed by whoever watches the socket from now on.
  SSL_set_read_ahead(ssl_.get(), 1);
  std::string().swap(sealed_);
  if (SSL_get_verify_mode(ssl_.get()) != SSL_VERIFY_NONE) {
    if (X509* const certificate = SSL_get0_peer_certificate(ssl_.get()); certificate != nullptr) {
      peer_certificate_ = NamesOf(certificate);
    }
  }
  return progress;
}

bool TlsStream::HangUp() {
  if (!std::exchange(hung_up_, true)) socket_->EndOutput();
  char scratch[4096];
  constexpr int kReadsMax = 16;  // in one turn
  for (int i = 0; i < kReadsMax; ++i) {
    const Input input = socket_->Read(scratch, sizeof(scratch), sizeof(scratch));
    if (input.ended || !input.failure.ok()) return true;
    if (input.bytes < sizeof(scratch)) return false;
  }
  return false;
}

absl::Status TlsStream::FailureOf(int error) {
  if (!socket_failure_.ok()) return socket_failure_;
  if (!notes_.refusal.empty()) {
    ERR_clear_error();
    return absl::UnauthenticatedError(notes_.refusal);
  }
  const int reason = ERR_GET_REASON(ERR_peek_error());
  const std::string words = TakeOpensslError();
  if (reason > SSL_AD_REASON_OFFSET) {
    return absl::UnavailableError(fmt::format("the other end rejected the connection: {}", words));
  }
  if (reason == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE) {
    return absl::UnauthenticatedError("it presented no certificate");
  }
  if (reason == SSL_R_HTTP_REQUEST)
    return absl::UnavailableError("it sent plain HTTP to a TLS port");
  if (reason == SSL_R_WRONG_VERSION_NUMBER) {
    return absl::UnavailableError("the other end does not use TLS");
  }
  if (error == SSL_ERROR_ZERO_RETURN || socket_ended_) {
    return absl::UnavailableError("closed by the other end");
  }
  return absl::UnavailableError(fmt::format("TLS: {}", words));
}

// ---- Afterwards. ----

ByteStream::Input TlsStream::Read(char* buffer, size_t size, size_t portion) {
  CHECK(size >= 2 * kRecordBytesMax);
  Input input;
  const size_t sealed_before = sealed_.size();
  // What waits for its end from earlier calls may come out besides.
  may_read_ = std::min(portion, size - kRecordBytesMax);
  do {
    size_t got = 0;
    ERR_clear_error();
    const int result = SSL_read_ex(ssl_.get(), buffer + input.bytes, size - input.bytes, &got);
    input.bytes += got;
    if (result == 1) continue;
    const int error = SSL_get_error(ssl_.get(), result);
    if (error == SSL_ERROR_WANT_READ) break;
    input.ended = error == SSL_ERROR_ZERO_RETURN;
    if (!input.ended) input.failure = FailureOf(error);
    break;
  } while (may_read_ > 0 || SSL_has_pending(ssl_.get()) == 1);
  if (sealed_.size() > sealed_before) SendAnswers(input);
  return input;
}

// What TLS itself answers to what was read, such as alerts.
void TlsStream::SendAnswers(Input& input) {
  const Output sent = Flush();
  if (input.failure.ok()) input.failure = sent.failure;
  if (input.failure.ok() && sealed_.size() > kSealedBytesMax) {
    input.failure =
        absl::UnavailableError("the other end sends requests without reading the responses");
  }
}

ByteStream::Output TlsStream::Write(std::string_view bytes) {
  Output output;
  while (true) {
    Output sent = Flush();
    output.blocked = sent.blocked;
    output.failure = std::move(sent.failure);
    if (output.blocked || !output.failure.ok() || output.taken == bytes.size()) return output;
    if (output.taken >= kCallBytesMax) {
      output.blocked = true;  // the socket is writable, so the next turn goes on
      return output;
    }
    Seal(bytes.substr(output.taken), output);
    if (!output.failure.ok()) return output;
  }
}

void TlsStream::Seal(std::string_view bytes, Output& output) {
  while (!bytes.empty() && sealed_.size() < kBatchBytes) {
    while (!record_ends_.empty() && record_ends_.front() <= taken_) record_ends_.pop();
    size_t size = std::min(bytes.size(), kBatchBytes - sealed_.size());
    if (!record_ends_.empty()) size = std::min<uint64_t>(size, record_ends_.front() - taken_);
    size_t took = 0;
    ERR_clear_error();
    const int result = SSL_write_ex(ssl_.get(), bytes.data(), size, &took);
    if (result != 1) {
      output.failure = FailureOf(SSL_get_error(ssl_.get(), result));
      return;
    }
    bytes.remove_prefix(took);
    output.taken += took;
    taken_ += took;
    sealed_by_key_ += took;
    if (sealed_by_key_ > kKeyBytesMax) RenewKey();
  }
}

void TlsStream::RenewKey() {
  sealed_by_key_ = 0;
  if (SSL_version(ssl_.get()) < TLS1_3_VERSION) return;
  SSL_key_update(ssl_.get(), SSL_KEY_UPDATE_NOT_REQUESTED);
  ERR_clear_error();
}

ByteStream::Output TlsStream::Flush() {
  if (sealed_.empty()) return {};
  Output sent = socket_->Write(std::string_view(sealed_).substr(sealed_sent_));
  sealed_sent_ += sent.taken;
  if (sealed_sent_ == sealed_.size()) {
    sealed_sent_ = 0;
    sealed_.clear();
    if (sealed_.capacity() > kKeepCapacity) std::string().swap(sealed_);
  }
  return sent;
}

void TlsStream::EndOutput() {
  ERR_clear_error();
  SSL_shutdown(ssl_.get());
  ERR_clear_error();
  Flush();
  socket_->EndOutput();
}

}  // namespace conclave::server
