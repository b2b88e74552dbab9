#include "jepsen-style-tests/tools/links/tls_opening.h"

#include <openssl/err.h>  // tidy: allow(third-party) the relay terminates TLS
#include <openssl/pem.h>  // tidy: allow(third-party) the relay terminates TLS
#include <sys/socket.h>

#include <cerrno>
#include <ctime>
#include <fstream>
#include <sstream>
#include <utility>

#include "base/check.h"
#include "client/credentials/issuer.h"
#include "fmt/format.h"

namespace conclave::links {

namespace {

// Makes an encrypted key fail instead of prompting.
int NoPassword(char* /*buffer*/, int /*size*/, int /*writes*/, void* /*unused*/) { return 0; }

SSL_CTX* NewContext() {
  SSL_CTX* const context = SSL_CTX_new(TLS_method());
  CHECK(context != nullptr);
  SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
  // A resumed session would not show the client's certificate chain.
  SSL_CTX_set_options(context, SSL_OP_IGNORE_UNEXPECTED_EOF | SSL_OP_NO_TICKET);
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(context, 0);
  SSL_CTX_set_default_passwd_cb(context, NoPassword);
  return context;
}

// Returns "" if the file cannot be read.
std::string ContentOf(const std::string& path) {
  std::ostringstream content;
  content << std::ifstream(path).rdbuf();
  return content.str();
}

// Returns the first object in the text that `read` accepts, or null.
template <typename T>
T* FromPem(const std::string& pem, T* (*read)(BIO*, T**, pem_password_cb*, void*)) {
  BIO* const text = BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size()));
  T* const object = read(text, nullptr, NoPassword, nullptr);
  BIO_free(text);
  ERR_clear_error();
  return object;
}

}  // namespace

absl::Status TlsKeys::AddMember(const std::string& member, const std::string& cert,
                                const std::string& key) {
  std::unique_ptr<SSL_CTX, Deleter> context(NewContext());
  if (SSL_CTX_use_certificate_chain_file(context.get(), cert.c_str()) != 1 ||
      SSL_CTX_use_PrivateKey_file(context.get(), key.c_str(), SSL_FILETYPE_PEM) != 1) {
    ERR_clear_error();
    return absl::InvalidArgumentError(
        fmt::format("cannot load the certificate of {} from {} and {}", member, cert, key));
  }
  AddContext(member, std::move(context));
  return absl::OkStatus();
}

absl::Status TlsKeys::AddMemberOfCa(const std::string& member, const std::string& ca_cert,
                                    const std::string& ca_key) {
  const absl::StatusOr<credentials::KeyPair> pair = credentials::Issue(
      ContentOf(ca_cert), ContentOf(ca_key),
      {.common_name = "conclave member", .hosts = {"127.0.0.1", "localhost"}, .days = 90},
      std::time(nullptr));
  if (!pair.ok()) return pair.status();
  std::unique_ptr<SSL_CTX, Deleter> context(NewContext());
  X509* const cert = FromPem(pair->certificate, PEM_read_bio_X509);
  const std::unique_ptr<EVP_PKEY, Deleter> key(FromPem(pair->key, PEM_read_bio_PrivateKey));
  CHECK(SSL_CTX_use_cert_and_key(context.get(), cert, key.get(), nullptr, 1) == 1);
  X509_free(cert);
  AddContext(member, std::move(context));
  return absl::OkStatus();
}

void TlsKeys::AddContext(const std::string& member, std::unique_ptr<SSL_CTX, Deleter> context) {
  SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, nullptr);
  SSL_CTX_set_cert_verify_callback(
      context.get(), [](X509_STORE_CTX*, void*) { return 1; }, nullptr);
  SSL_CTX_set_client_hello_cb(context.get(), &TlsOpening::OnClientHello, nullptr);
  SSL_CTX_set_alpn_select_cb(context.get(), &TlsOpening::ChooseProtocol, nullptr);
  members_.try_emplace(member, std::move(context));
  if (for_dialling_ == nullptr) for_dialling_.reset(NewContext());
}

void TlsKeys::AddClientKey(const std::string& path) {
  EVP_PKEY* const key = FromPem(ContentOf(path), PEM_read_bio_PrivateKey);
  if (key != nullptr) client_keys_.emplace_back(key);
}

TlsOpening::TlsOpening(server::EventLoop* loop, const TlsKeys* keys, const std::string& member,
                       Socket* program, Socket* wanted, absl::AnyInvocable<void(bool)> done)
    : loop_(loop),
      keys_(keys),
      context_(keys->members_.at(member).get()),
      program_(program),
      member_(wanted),
      done_(std::move(done)) {
  WaitFor(program_->fd.get(), /*writable=*/false);
}

TlsOpening::~TlsOpening() { WaitFor(-1, /*writable=*/false); }

void TlsOpening::WaitFor(int fd, bool writable) {
  if (watched_ >= 0) loop_->Unwatch(watched_);
  watched_ = fd;
  if (fd >= 0) loop_->Watch(fd, !writable, writable, this);
}

void TlsOpening::Finish(bool ok) {
  WaitFor(-1, /*writable=*/false);
  std::exchange(done_, nullptr)(ok);
}

void TlsOpening::StartHandshakes() {
  program_->tls.reset(SSL_new(context_));
  member_->tls.reset(SSL_new(keys_->for_dialling_.get()));
  for (const Socket* socket : {program_, member_}) {
    CHECK(socket->tls != nullptr && SSL_set_fd(socket->tls.get(), socket->fd.get()) == 1);
  }
  SSL_set_app_data(program_->tls.get(), this);
  SSL_set_accept_state(program_->tls.get());
  SSL_set_cert_cb(member_->tls.get(), &OnCertificateRequest, this);
  SSL_set_connect_state(member_->tls.get());
  step_ = Step::kProgramHello;
}

void TlsOpening::OnReady(server::IoEvents /*events*/) {
  if (step_ == Step::kFirstByte) {
    char first = 0;
    const ssize_t got = ::recv(program_->fd.get(), &first, 1, MSG_PEEK);
    if (got < 0 && (errno == EAGAIN || errno == EINTR)) return;
    if (first != SSL3_RT_HANDSHAKE) return Finish(got >= 0);
    StartHandshakes();
  }
  while (true) {
    const bool is_program = step_ == Step::kProgramHello || step_ == Step::kProgramFinish;
    const Socket* const socket = is_program ? program_ : member_;
    const int error = SSL_get_error(socket->tls.get(), SSL_do_handshake(socket->tls.get()));
    ERR_clear_error();
    if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE) {
      return WaitFor(socket->fd.get(), error == SSL_ERROR_WANT_WRITE);
    }
    const bool is_paused =
        error == SSL_ERROR_WANT_CLIENT_HELLO_CB || error == SSL_ERROR_WANT_X509_LOOKUP;
    if (error != SSL_ERROR_NONE && !is_paused) return Finish(false);
    if (step_ == Step::kMemberFinish) return Finish(true);
    step_ = static_cast<Step>(static_cast<int>(step_) + 1);
  }
}

int TlsOpening::OnClientHello(SSL* tls, int* /*alert*/, void* /*unused*/) {
  const auto* const self = static_cast<TlsOpening*>(SSL_get_app_data(tls));
  if (self->step_ != Step::kProgramHello) return SSL_CLIENT_HELLO_SUCCESS;
  const unsigned char* offer = nullptr;
  size_t size = 0;
  constexpr int kAlpn = TLSEXT_TYPE_application_layer_protocol_negotiation;
  if (SSL_client_hello_get0_ext(tls, kAlpn, &offer, &size) == 1 && size > 2) {
    // The list follows its length.
    SSL_set_alpn_protos(self->member_->tls.get(), offer + 2, static_cast<unsigned>(size - 2));
  }
  return SSL_CLIENT_HELLO_RETRY;
}

int TlsOpening::ChooseProtocol(SSL* tls, const unsigned char** chosen, unsigned char* size,
                               const unsigned char* /*offered*/, unsigned /*offered_size*/,
                               void* /*unused*/) {
  const auto* const self = static_cast<TlsOpening*>(SSL_get_app_data(tls));
  unsigned length = 0;
  SSL_get0_alpn_selected(self->member_->tls.get(), chosen, &length);
  *size = static_cast<unsigned char>(length);
  return length == 0 ? SSL_TLSEXT_ERR_NOACK : SSL_TLSEXT_ERR_OK;
}

int TlsOpening::OnCertificateRequest(SSL* tls, void* opening) {
  const auto* const self = static_cast<TlsOpening*>(opening);
  if (self->step_ != Step::kMemberFinish) return -1;
  SSL* const program = self->program_->tls.get();
  X509* const cert = SSL_get0_peer_certificate(program);
  if (cert == nullptr) return 1;
  for (const auto& key : self->keys_->client_keys_) {
    if (EVP_PKEY_eq(X509_get0_pubkey(cert), key.get()) != 1) continue;
    return SSL_use_cert_and_key(tls, cert, key.get(), SSL_get_peer_cert_chain(program), 1);
  }
  // Without the certificate, the member might accept a client that it would have rejected.
  return 0;
}

}  // namespace conclave::links
