// Compares the CAs that the running members use with those in the folder of `cert init`.
// `cert rotate` does so before each step. One thread.
#pragma once

#include <string>
#include <vector>

#include "client/ctl/cert/certs_folder.h"
#include "client/ctl/options.h"

namespace conclave::ctl {

// Returns one problem for each member or spare that may lack the folder's CAs or revocations.
// Unless `signer_sha256` is empty, each member's own certificate must also come from that CA.
// Connects as the folder's root unless `options` have a certificate. Blocks for some seconds if
// there is a problem, because members may be about to reload their files.
std::vector<std::string> MembersWithOtherCas(GlobalOptions options, CertsFolder& folder,
                                             const std::string& signer_sha256);

}  // namespace conclave::ctl
