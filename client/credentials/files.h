// The files through which conclavectl hands credentials to members and clients: the folders of
// `conclavectl cert`, and the request of `conclavectl auth reset-root`.
#pragma once

namespace conclave::credentials {

// In the folder of `cert init`.
inline constexpr char kMemberFolder[] = "/member";
inline constexpr char kClientFolders[] = "/clients";
inline constexpr char kClientCaKey[] = "/client-ca.key";
inline constexpr char kIssuedFolder[] = "/issued";  // USER.crt has all certificates of that user
inline constexpr char kRotationFolder[] = "/rotation";  // exists only during `cert rotate`

// In the member folder. Both certificate files can hold several CAs during a rotation.
inline constexpr char kMemberCa[] = "/member-ca.crt";
inline constexpr char kMemberCaKey[] = "/member-ca.key";
inline constexpr char kClientCa[] = "/client-ca.crt";
inline constexpr char kExtraHosts[] = "/hosts";      // optional, one name on each line
inline constexpr char kClientCrl[] = "/client.crl";  // optional

// In a client's folder. A Kubernetes TLS Secret has the same names.
inline constexpr char kServerCa[] = "/ca.crt";
inline constexpr char kClientCertificate[] = "/tls.crt";
inline constexpr char kClientKey[] = "/tls.key";

// In DATA_DIR/member. The request is one line, "VERSION CLUSTER_ID REQUEST_ID BCRYPT_HASH". The
// result is "REQUEST_ID ok", or the ID and an error.
inline constexpr char kResetRequest[] = "/reset-root";
inline constexpr char kResetResult[] = "/reset-root.result";
inline constexpr char kResetVersion[] = "1";
inline constexpr char kResetDone[] = "ok";

}  // namespace conclave::credentials
