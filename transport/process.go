package transport

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"strings"
)

// A hello has no field for the process id, and older builds reject a longer hello. The id is therefore embedded in the
// nonce, where it looks random to them:
//
//	random 12 bytes | process 12 bytes | the first 8 bytes of SHA-256 over both
const (
	processBytes   = 12
	nonceSaltBytes = 12
	nonceSumOffset = nonceSaltBytes + processBytes
)

// watcherMark ends the process id, in hexadecimal, of every build that follows the rules of silence.go and ping.go.
// Older builds would reject a new flag in the hello.
const watcherMark = "70696e67"

func (id Identity) watchesSilence() bool { return strings.HasSuffix(id.Process, watcherMark) }

// raftPingMark ends the process id of every build that also answers the pings of raft_ping.go. The random id of a
// process of release 1.1.0 ends so once in 65,536 starts. Its raft then refuses the pings, which counts as an answer.
const raftPingMark = "7270" + watcherMark

func (id Identity) answersRaftPings() bool { return strings.HasSuffix(id.Process, raftPingMark) }

func newProcess() string {
	var b [processBytes - len(raftPingMark)/2]byte
	_, _ = rand.Read(b[:]) // crypto/rand never fails
	return hex.EncodeToString(b[:]) + raftPingMark
}

// newNonce returns a nonce that embeds the process id, or a fully random one if process is empty.
func newNonce(process string) (n [nonceBytes]byte) {
	_, _ = rand.Read(n[:]) // crypto/rand never fails
	if id, err := hex.DecodeString(process); err == nil && len(id) == processBytes {
		copy(n[nonceSaltBytes:], id)
		sum := sha256.Sum256(n[:nonceSumOffset])
		copy(n[nonceSumOffset:], sum[:])
	}
	return n
}

// processOf returns the process id embedded in a nonce, or "" if there is none.
func processOf(n [nonceBytes]byte) string {
	if sum := sha256.Sum256(n[:nonceSumOffset]); !bytes.HasPrefix(sum[:], n[nonceSumOffset:]) {
		return ""
	}
	return hex.EncodeToString(n[nonceSaltBytes:nonceSumOffset])
}
