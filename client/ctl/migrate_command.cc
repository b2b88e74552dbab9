#include <string>
#include <utility>

#include "client/ctl/command.h"
#include "client/ctl/migrate/migration.h"

namespace conclave::ctl {
namespace {

class Migrate : public Command {
 public:
  Migrate() { source_.endpoints.clear(); }

  void AddFlags(Flags& flags) override {
    flags.Text("--from", source_.endpoints, "members of the cluster to copy, separated by commas");
    flags.Text("--from-cacert", source_.ca_file, "CA certificate that verifies the source");
    flags.Text("--from-cert", source_.cert_file, "client certificate for the source");
    flags.Text("--from-key", source_.key_file, "the key of --from-cert");
    flags.Switch("--from-insecure-transport", source_.insecure_transport,
                 "=false: use TLS even if --from has no https scheme");
    flags.Text("--from-user", source_.user, "NAME[:PASSWORD] there");
    flags.Text("--from-password", source_.password, "the password of that user");
    flags.Switch("--until-switched", until_switched_, "exit once clients use the destination");
    flags.Switch("--no-users", no_users_, "do not copy users and roles");
    flags.Switch("--no-raise-revision", no_raise_revision_,
                 "do not raise the revision, so fencing tokens can fall");
    flags.Switch("--replace", replace_,
                 "accept a destination that has other keys, and delete them");
    flags.Switch("--keep-lease-expiry", keep_lease_expiry_,
                 "copy the remaining time of leases as their TTL");
  }

  int Run(Tool& tool, const Words& words) override {
    if (!words.All().empty() || source_.endpoints.empty()) {
      throw Failure(kBadArguments, "migrate needs --from and takes no arguments",
                    "conclavectl migrate --from OLD:2379 --endpoints NEW:2379");
    }
    source_.command_timeout = tool.options().command_timeout;
    source_.debug = tool.options().debug;
    // These may ask for passwords, which Ctrl-C must end.
    const ClientOptions source = ClientOptionsOf(source_);
    const ClientOptions destination = ClientOptionsOf(tool.options());
    AllowProbes(source.endpoints, source.tls);
    AllowProbes(destination.endpoints, destination.tls);
    Interrupts interrupts;
    return Migration(Client(source), Client(destination),
                     {.source = source_.endpoints,
                      .destination = tool.options().endpoints,
                      .users = !no_users_,
                      .raise_revision = !no_raise_revision_,
                      .until_switched = until_switched_,
                      .replace = replace_,
                      .keep_lease_expiry = keep_lease_expiry_,
                      .destination_user = destination.user},
                     &interrupts)
        .Run();
  }

 private:
  GlobalOptions source_;
  bool until_switched_ = false;
  bool no_users_ = false;
  bool no_raise_revision_ = false;
  bool replace_ = false;
  bool keep_lease_expiry_ = false;
};

}  // namespace

std::vector<CommandEntry> MigrateCommands() {
  return {{"migrate", "", "Moves keys, leases and users from another cluster to this one",
           Make<Migrate>}};
}

}  // namespace conclave::ctl
