package importer

import (
	"cmp"
	"context"
	"slices"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/app/tools/seriesrules"
)

// findForeignKeys scans one server for keys of types that cannot be imported, and adds those keys to im.unsupported.
// Such a type either comes from a module, or is the array type, which no Redis before version 8 has. So the scan is
// skipped if the server has no modules and is older than version 8.
//
// A key of a supported type may still have a value that cannot be imported, which only DUMP shows.
func (im *importer) findForeignKeys(ctx context.Context, c *sourceConn) error {
	const firstVersionWithArrays = 8
	if modules, _ := c.Ask("MODULE", "LIST"); len(modules.Elems) == 0 && c.major() < firstVersionWithArrays {
		return nil
	}
	// problems maps the name of a type to the reason why it cannot be imported, or to "" if it can.
	problems := map[string]string{"none": "", "string": "", "hash": "", "list": "", "set": "", "zset": "", "stream": "", "bitmap": ""}
	values := im.newValueCheck(c)
	look := func(keys []string) error {
		types, err := seriesrules.AskEach(c.Conn.Conn, "TYPE", keys)
		var doubtful []string
		for i := 0; i < len(keys) && err == nil; i++ {
			name := types[i].Str
			if _, seen := problems[name]; !seen && !types[i].IsError() {
				problems[name] = problemOf(name)
			}
			if problems[name] != "" {
				im.unsupported.add(c.DB, []byte(keys[i]), problems[name])
			} else if !types[i].IsError() && values.covers(name) {
				doubtful = append(doubtful, keys[i])
			}
		}
		return cmp.Or(err, values.run(doubtful))
	}
	return c.eachDatabase(func() error { return seriesrules.Scan(ctx, c.Conn.Conn, look) })
}

// problemOf says why no key of a type can be imported, or returns "".
func problemOf(typeName string) string {
	const valkeyBloom = "bloomfltr"
	isBuiltIn := slices.ContainsFunc(fsm.ValueTypes(), func(t command.ValueType) bool { return t.Name == typeName })
	if !isBuiltIn && typeName != valkeyBloom {
		return "a value of the type " + typeName
	}
	return ""
}
