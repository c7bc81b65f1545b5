package redisimport

import (
	"errors"
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/internal/types/series"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/seriesinfo"
)

// CutCrossingRules removes the rules that cross slots from a call that creates a time series, and returns their
// destinations.
func CutCrossingRules(c *Call) (destinations []string) {
	if len(c.Args) >= 4 && is(c.Args[0], "restore") {
		c.Args[3], destinations = series.CutCrossingRules(c.Key, c.Args[3])
	}
	return destinations
}

// WithLinks completes the DUMP of a time series with what TS.INFO says of its rules, which DUMP leaves out.
func WithLinks(payload []byte, links seriesinfo.Links) ([]byte, error) {
	s, err := series.FromPayload(payload)
	if s == nil || err != nil {
		return payload, err
	}
	return s.PayloadWith(links)
}

// skipsSeries reports whether a value is a time series that RESTORE would refuse for what only a newer Redis has.
func (f *File) skipsSeries(key, payload []byte) (bool, error) {
	_, err := series.FromPayload(payload)
	switch {
	case !errors.Is(err, rdb.ErrUnsupported):
		return false, nil
	case f.o.OnUnsupported == nil:
		return true, err
	}
	f.o.OnUnsupported(f.db, key, err.Error())
	return true, nil
}

// explain adds to the description of an unsupported value if only the version of its encoding is unknown.
func (f *File) explain(what string) string {
	id := f.r.Module()
	if f.r.Type() != rdb.Module || store.KnowsModule(id) {
		return what
	}
	for version := range id.Version() {
		if store.KnowsModule(rdb.NewModuleID(id.Name(), version)) {
			return fmt.Sprintf("%s in encoding %d, which is newer than this release knows", what, id.Version())
		}
	}
	return what
}
