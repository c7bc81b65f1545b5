package importer

import (
	"context"
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/internal/app/tools/seriesrules"
)

// findForeignKeys scans one server for keys of types that cannot be imported, and adds those keys to im.unsupported.
// Such a type either comes from a module, or is the array type, which no Redis before version 8 has. So the scan is
// skipped if the server has no modules and is older than version 8.
//
// Redoubt supports the types of some modules, but only in the encodings that it knows, and only DUMP shows the
// encoding. A server uses one encoding for all keys of a type, so at most the first key of each type is dumped.
func (im *importer) findForeignKeys(ctx context.Context, c *sourceConn) error {
	const firstVersionWithArrays = 8
	if modules, _ := c.Ask("MODULE", "LIST"); len(modules.Elems) == 0 && c.major() < firstVersionWithArrays {
		return nil
	}
	// problems maps the name of a type to the reason why it cannot be imported, or to "" if it can.
	problems := map[string]string{"none": "", "string": "", "hash": "", "list": "", "set": "", "zset": "", "stream": ""}
	look := func(keys []string) error {
		types, err := seriesrules.AskEach(c.Conn.Conn, "TYPE", keys)
		for i := 0; i < len(keys) && err == nil; i++ {
			name := types[i].Str
			if _, seen := problems[name]; !seen && !types[i].IsError() {
				problems[name], err = c.problemOf(keys[i], name)
			}
			if problems[name] != "" {
				im.unsupported.add(c.DB, []byte(keys[i]), problems[name])
			}
		}
		return err
	}
	return c.eachDatabase(func() error { return seriesrules.Scan(ctx, c.Conn.Conn, look) })
}

// problemOf says why a key cannot be imported, or returns "".
func (c *sourceConn) problemOf(key, typeName string) (string, error) {
	const valkeyBloom = "bloomfltr"
	isBuiltIn := slices.ContainsFunc(fsm.ValueTypes(), func(t command.ValueType) bool { return t.Name == typeName })
	if !isBuiltIn && typeName != valkeyBloom {
		return "a value of the type " + typeName, nil
	}
	v, err := c.Ask("DUMP", key)
	if payload := []byte(v.Str); err == nil && redisimport.IsUnsupportedPayload(payload) {
		id, _ := rdb.PayloadModule(payload)
		return fmt.Sprintf("a value of the type %s in encoding %d, which this release does not know", typeName, id.Version()), nil
	}
	return "", err
}
