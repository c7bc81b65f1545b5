package transport

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"strings"
)

// A hello has no field for the process id, and release 1.2.0 rejects a longer hello. The id is therefore embedded in
// the nonce:
//
//	random 12 bytes | process 12 bytes | the first 8 bytes of SHA-256 over both
//
// The random bytes may begin with tlsMark, and their second three may be keyMark.
const (
	processBytes   = 12
	nonceSaltBytes = 12
	nonceSumOffset = nonceSaltBytes + processBytes
)

// releaseMark ends the process id, in hexadecimal, of every release from 1.2.0 on. The random id of a process of 1.1.0
// ends so once in 65,536 starts. Such a process is admitted, and stops at the first entry above its level.
const releaseMark = "727070696e67"

// Older reports whether an authenticated peer runs a release before 1.2.0, with which no connection is made.
func (id Identity) Older() bool { return !strings.HasSuffix(id.Process, releaseMark) }

func newProcess() string {
	var b [processBytes - len(releaseMark)/2]byte
	_, _ = rand.Read(b[:]) // crypto/rand never fails
	return hex.EncodeToString(b[:]) + releaseMark
}

// newNonce returns a nonce that begins with marks of three bytes each, and embeds the process id. The id may be empty,
// and an empty mark leaves its place random.
func newNonce(process string, marks ...string) (n [nonceBytes]byte) {
	_, _ = rand.Read(n[:]) // crypto/rand never fails
	for i, mark := range marks {
		copy(n[i*len(tlsMark):], mark)
	}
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
