// Package serverid is the format of the ids by which Raft knows its servers.
//
// An id is a node's name and the instance of its data directory, as in "n1#5f0c…", so that a node with another
// directory is another server. A member that was added below release.LevelServerIDs has a plain id, which is its name
// alone.
package serverid

import (
	"strings"

	"github.com/hashicorp/raft"
)

// A name may contain the separator too, so an instance is recognized by its form.
const (
	separator      = '#'
	instanceDigits = 32
)

// New returns the id of a data directory. It is plain if the instance is not 32 hexadecimal digits.
func New(name, instance string) raft.ServerID {
	if !isInstance(instance) {
		return raft.ServerID(name)
	}
	return raft.ServerID(name + string(separator) + instance)
}

// Split returns the parts of an id. The instance of a plain id is empty.
func Split[ID ~string | ~[]byte](id ID) (name, instance string) {
	name = string(id)
	at := len(name) - instanceDigits - 1
	if at < 1 || name[at] != separator || !isInstance(name[at+1:]) {
		return name, ""
	}
	return name[:at], name[at+1:]
}

// Name returns the name by which people, commands and member records know a server.
func Name[ID ~string | ~[]byte](id ID) string {
	name, _ := Split(id)
	return name
}

// IsPlain reports whether an id is a name alone.
func IsPlain(id raft.ServerID) bool { return Name(id) == string(id) }

func isInstance(s string) bool {
	return len(s) == instanceDigits && strings.Trim(s, "0123456789abcdef") == ""
}
