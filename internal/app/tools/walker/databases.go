package walker

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// probedDatabasesMax limits the databases that are tried one by one.
const probedDatabasesMax = 4096

func hasKeyspace(info string) bool {
	return strings.Contains(strings.ToLower(info), "# keyspace") || len(listedDatabases(respclient.ParseInfo(info))) > 0
}

func listedDatabases(info map[string]string) (dbs []int) {
	for name := range maps.Keys(info) {
		number, isDatabase := strings.CutPrefix(name, "db")
		if db, err := strconv.Atoi(number); err == nil && isDatabase {
			dbs = append(dbs, db)
		}
	}
	return dbs
}

// Databases returns the databases to scan in ascending order: database 0, and those that have keys. If Info does not
// list them, it asks each database for its size.
func (c *Conn) Databases() (dbs []int, err error) {
	if c.listsDatabases {
		dbs = listedDatabases(c.Info)
	} else if dbs, err = c.probeDatabases(); err != nil {
		return nil, err
	}
	dbs = append(dbs, 0)
	slices.Sort(dbs)
	return slices.Compact(dbs), nil
}

func (c *Conn) probeDatabases() (dbs []int, err error) {
	// A server that takes any number ignores it, and would show the same keys in each database.
	if c.reselect(math.MaxInt32) == nil {
		return nil, c.reselect(0)
	}
	for db := 1; db < probedDatabasesMax; db++ {
		err := c.reselect(db)
		if errcode.Is(err, errcode.NoPerm) && !c.IsCluster() {
			c.HiddenFrom = db
			c.warnf("only the databases of %s below %d are read, because this user may neither list nor select others", c.Addr, db)
		}
		if isUnavailable(err) {
			return dbs, c.reselect(0)
		}
		if err != nil {
			return nil, err
		}
		size, err := c.Ask("DBSIZE")
		if err != nil && !isUnavailable(err) {
			return nil, err
		}
		if err != nil || size.Int > 0 {
			dbs = append(dbs, db)
		}
	}
	return nil, fmt.Errorf("%s has over %d databases, and its INFO does not tell which have keys", c.Addr, probedDatabasesMax)
}

// Sizes returns the number of keys of each database that has any.
func (c *Conn) Sizes() (map[int]int64, error) {
	dbs, err := c.Databases()
	if err != nil {
		return nil, err
	}
	sizes := map[int]int64{}
	for _, db := range dbs {
		var size int64
		if c.listsDatabases {
			_, _ = fmt.Sscanf(c.Info["db"+strconv.Itoa(db)], "keys=%d", &size) // An empty database has no line.
		} else if size, err = c.Size(db); err != nil {
			return nil, err
		}
		if size > 0 {
			sizes[db] = size
		}
	}
	return sizes, nil
}

// Size returns the number of keys of a database, and leaves that selected.
func (c *Conn) Size(db int) (int64, error) {
	if err := c.reselect(db); err != nil {
		return 0, err
	}
	v, err := c.Ask("DBSIZE")
	return v.Int, err
}
