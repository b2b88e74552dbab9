conclave_protos(conclave_protos
  FILES
    kvstore/proto/kv.proto kvstore/proto/auth.proto kvstore/proto/rpc.proto kvstore/proto/lock.proto
    kvstore/proto/election.proto kvstore/proto/health.proto kvstore/proto/features.proto
    kvstore/proto/auth_change.proto kvstore/proto/lease.proto kvstore/proto/member_status.proto kvstore/proto/config_check.proto
    kvstore/proto/flag_evaluation.proto kvstore/proto/roster.proto kvstore/proto/history.proto kvstore/proto/revision.proto
    kvstore/proto/diagnosis.proto kvstore/proto/usage.proto kvstore/proto/backup.proto kvstore/proto/rollout.proto)
