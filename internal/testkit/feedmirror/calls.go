package feedmirror

import (
	"errors"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// Scratch runs a command in a database of the mirror's own, with the seed of its random numbers.
type Scratch func(seed uint64, args ...string) respclient.Value

// hasCalls reports whether a record is a patch that lists commands, as in a feed with CALLS.
func hasCalls(r Record) bool { return r.Op == "patch" && strings.HasPrefix(r.Value, `{"calls":`) }

// repeat runs the commands of a patch on the value, which is a DUMP.
func (v *value) repeat(scratch Scratch, text string, x extra) error {
	var p struct {
		Calls []struct {
			Command string
			Args    []string
			Seed    uint64 `json:",string"`
		}
	}
	d := decoder{base64: x.Base64}
	d.parse(text, &p)
	const key = "copy"
	if reply := scratch(0, "RESTORE", key, "0", v.bytes, "REPLACE"); reply.IsError() {
		return errors.New("RESTORE: " + reply.Str)
	}
	for _, c := range p.Calls {
		if reply := scratch(c.Seed, slices.Concat([]string{c.Command, key}, d.texts(c.Args))...); reply.IsError() {
			return errors.New(c.Command + ": " + reply.Str)
		}
	}
	v.bytes = scratch(0, "DUMP", key).Str
	v.estimated = v.kind == typeDigest
	return d.err
}

// summary returns what is exact in the DUMP of a t-digest.
func (scratch Scratch) summary(dump string) [4]string {
	const key = "digest"
	return [...]string{
		scratch(0, "RESTORE", key, "0", dump, "REPLACE").Text(), scratch(0, "TDIGEST.MIN", key).Text(),
		scratch(0, "TDIGEST.MAX", key).Text(), scratch(0, "TDIGEST.INFO", key).Fields()["Observations"],
	}
}
