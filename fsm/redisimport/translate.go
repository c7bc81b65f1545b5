package redisimport

import (
	"bytes"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/fsm/internal/types/typeregistry"
	"github.com/redoubtdb/redoubt/fsm/rdb"
)

// translate rewrites a replicated command into a form that the cluster accepts. It returns nil for a no-op.
func (c *CommandReader) translate(args [][]byte) [][]byte {
	switch name := args[0]; {
	case is(name, "restore"), is(name, "restore-asking"):
		if len(args) > 3 {
			args[3] = rdb.DowngradePayload(args[3])
		}
	case is(name, "xadd"), is(name, "xtrim"):
		return c.translateAdd(args)
	case is(name, "bless"): // It only protects a key from eviction.
		if c.OnProtected != nil && len(args) > 2 && is(args[1], "set") {
			c.OnProtected(args[2])
		}
		return nil
	case is(name, "bitconvert") && len(args) == 2: // A bitmap is a string here, so all that counts is that it exists.
		return [][]byte{[]byte("APPEND"), args[1], {}}
	case is(name, "bitroarop"):
		args[0] = []byte("BITOP")
	}
	return args
}

func is(arg []byte, name string) bool { return unicode15.EqualFold(string(arg), name) }

// translateAdd removes from XADD and XTRIM the options that Redis accepts only from its master: LIMIT on a trim that
// was rewritten to be exact, and a producer together with an explicit ID.
//
//	XADD key { NOMKSTREAM | KEEPREF | DELREF | ACKED | MAXLEN [= | ~] n | MINID [= | ~] id | LIMIT n |
//	           IDMP producer text | IDMPAUTO producer }*  id ...
//
// An added entry is replicated with its ID. A duplicate, which added nothing, still has "*" and is dropped.
func (c *CommandReader) translateAdd(args [][]byte) [][]byte {
	idempotent, approx := false, false
	pass := func(i, n int, keep bool) (next int) {
		if keep {
			return i + n
		}
		args = slices.Delete(args, i, min(i+n, len(args)))
		return i
	}
	for i := 2; i < len(args); {
		switch word := args[i]; {
		case is(word, "nomkstream"), is(word, "keepref"), is(word, "delref"), is(word, "acked"):
			i++
		case is(word, "maxlen"), is(word, "minid"):
			if i++; i < len(args) && (is(args[i], "=") || is(args[i], "~")) {
				approx = is(args[i], "~")
				i++
			}
			i++
		case is(word, "limit"):
			i = pass(i, 2, approx)
		case is(word, "idmp"):
			i, idempotent = pass(i, 3, c.KeepProducers), true
		case is(word, "idmpauto"):
			i, idempotent = pass(i, 2, c.KeepProducers), true
		case idempotent && is(word, "*"):
			return nil
		default:
			return args
		}
	}
	return args
}

// IsTranslated reports whether an import can follow a source that runs a command which this build lacks. HIMPORT is
// replicated as RESTORE.
func IsTranslated(name string) bool {
	name, _, _ = strings.Cut(name, "|")
	return slices.Contains([]string{"bless", "bitconvert", "bitroarop", "himport"}, name)
}

// IsUnsupported reports whether a command writes what this build lacks: a module's type, a vector set, an array, a path
// hash, or the expiry of a member.
func IsUnsupported(args [][]byte) bool {
	if len(args) < 2 || typeregistry.HasModuleCommand(args[0]) {
		return false
	}
	return bytes.IndexByte(args[0], '.') > 0 || unsupportedWrites[unicode15.ToLower(string(args[0][:min(len(args[0]), 16)]))]
}

var unsupportedWrites = map[string]bool{
	"vadd": true, "vrem": true, "vsetattr": true,
	"arset": true, "armset": true, "ardel": true, "ardelrange": true, "arinsert": true, "arring": true, "arseek": true,
	"phset": true, "phmset": true, "phdel": true, "phpathdel": true,
	"saddex": true, "sexpire": true, "sexpireat": true, "spexpire": true, "spexpireat": true, "spersist": true,
	"expiremember": true, "expirememberat": true, "pexpirememberat": true,
}
