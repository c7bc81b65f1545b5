package psync

// ReplicaMark is the user in the logged record of an import that makes its node a lasting replica. The record has no
// password then, so Dial never sends this name.
const ReplicaMark = "\x00replica"

// IsReplica reports whether the login in the record of an import is ReplicaMark.
func IsReplica(user, password string) bool { return user == ReplicaMark && password == "" }

// NoOffset is the offset of a replica to which no master has begun to send a copy.
const NoOffset = -1
