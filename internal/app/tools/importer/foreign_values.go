package importer

import (
	"regexp"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/internal/app/tools/seriesrules"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// dumpsAtOnce bounds the values that a dry run asks for in one round trip.
const dumpsAtOnce = 32

// expiringParts matches a database in INFO that has a hash with expiring fields or a set with expiring members.
var expiringParts = regexp.MustCompile(`,(subexpiry|keys_with_volatile_items)=[1-9]`)

// valueCheck finds the keys of a running source whose types are supported, but whose values are not.
type valueCheck struct {
	im *importer
	c  *sourceConn
	// safe names the types whose values need not be fetched, because a cluster can hold them all.
	safe []string
}

func (im *importer) newValueCheck(c *sourceConn) *valueCheck {
	v := &valueCheck{im: im, c: c, safe: []string{"none", "string", "list", "zset"}}
	info, err := c.Ask("INFO")
	if err == nil && !expiringParts.MatchString(info.Str) {
		v.safe = append(v.safe, "hash", "set")
	}
	return v
}

// covers reports whether the keys of a type must be passed to run.
func (v *valueCheck) covers(typeName string) bool { return !slices.Contains(v.safe, typeName) }

// run dumps keys of the selected database, and adds those to im.unsupported that the import would leave out.
func (v *valueCheck) run(keys []string) error {
	for some := range slices.Chunk(keys, dumpsAtOnce) {
		dumps, err := seriesrules.AskEach(v.c.Conn.Conn, "DUMP", some)
		if err != nil {
			return err
		}
		for i, dump := range dumps {
			if dump.IsError() {
				return respclient.ReplyError(dump.Str)
			}
			if what := redisimport.Unsupported([]byte(dump.Str)); what != "" {
				v.im.unsupported.add(v.c.DB, []byte(some[i]), what)
			} else if dump.Str != "" && rdb.Type(dump.Str[0]).Kind() == rdb.KindStream {
				note := v.im.limits.noteLacks(v.im.unsupported.add, discard)
				if err := redisimport.Restore(v.c.DB, []byte(some[i]), 0, []byte(dump.Str), sendOptions(true), note); err != nil {
					return err
				}
			}
		}
	}
	return nil
}
