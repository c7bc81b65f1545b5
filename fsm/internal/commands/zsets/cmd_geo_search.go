package zsets

import (
	"cmp"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/geohash"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/topn"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/zset"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// geoQuery holds the arguments of the GEOSEARCH and GEORADIUS families.
type geoQuery struct {
	searchSyntax bool // GEOSEARCH syntax, in which options define the area
	mayStore     bool // STORE and STOREDIST with a key are accepted

	area                          geohash.Area
	fromMember, fromLonLat        bool
	byRadius, byBox               bool
	unit                          float64 // meters
	withDist, withHash, withCoord bool
	count                         int64 // 0 means no limit
	anyMatch                      bool  // stop after count matches
	order                         int   // 1 for ASC, -1 for DESC, 0 for unsorted
	store                         []byte
	storeDist                     bool
}

// georadius implements GEORADIUS and GEORADIUS_RO.
func georadius(tx *engine.Tx, c *command.Call, r command.Reply) {
	_, z, ok := engine.FindSource[*store.ZSet](tx, c.Args[1], r)
	if !ok {
		return
	}
	q := geoQuery{mayStore: c.Spec.Is(command.Write)}
	if q.setCenter(c.Args[2:4], r) && q.setRadius(c.Args[4:6], r) {
		runGeoQuery(tx, c, z, &q, c.Args[6:], r)
	}
}

// georadiusbymember also implements the _RO variant. As in Redis, the radius is not validated if the key is missing.
func georadiusbymember(tx *engine.Tx, c *command.Call, r command.Reply) {
	_, z, ok := engine.FindSource[*store.ZSet](tx, c.Args[1], r)
	if !ok {
		return
	}
	q := geoQuery{mayStore: c.Spec.Is(command.Write)}
	if z == nil || q.setMember(z, c.Args[2], r) && q.setRadius(c.Args[3:5], r) {
		runGeoQuery(tx, c, z, &q, c.Args[5:], r)
	}
}

func geosearch(tx *engine.Tx, c *command.Call, r command.Reply) {
	if _, z, ok := engine.Find[*store.ZSet](tx, c.Args[1], r); ok {
		runGeoQuery(tx, c, z, &geoQuery{searchSyntax: true}, c.Args[2:], r)
	}
}

func geosearchstore(tx *engine.Tx, c *command.Call, r command.Reply) {
	if _, z, ok := engine.FindSource[*store.ZSet](tx, c.Args[2], r); ok {
		runGeoQuery(tx, c, z, &geoQuery{searchSyntax: true, store: c.Args[1]}, c.Args[3:], r)
	}
}

// runGeoQuery parses the remaining options, runs the query, and replies with the result or stores it. z may be nil.
func runGeoQuery(tx *engine.Tx, c *command.Call, z *store.ZSet, q *geoQuery, options [][]byte, r command.Reply) {
	if !q.parse(tx, z, options, r) {
		return
	}
	if errText := q.conflict(c); errText != "" {
		r.Error(errText)
		return
	}
	var found []geoMatch
	if z != nil {
		if edges := len(q.area.Vertices); edges > 0 && q.candidates(z) > polygonTestsMax/edges {
			r.Error("ERR too many vertices for an area of so many members")
			return
		}
		found = q.search(tx, z, func() bool { return tx.Charge(sortSteps) && tx.Borrow(geoMatchBytes, r) })
		if tx.Refused() {
			return
		}
	}
	if q.store == nil {
		q.reply(found, r)
		return
	}
	event := "georadiusstore"
	if q.searchSyntax {
		event = "geosearchstore"
	}
	if tx.Charge(insertSteps * len(found)) {
		storeEntries(tx, q.store, q.entries(found), event, r)
	}
}

func (q *geoQuery) setCenter(args [][]byte, r command.Reply) (ok bool) {
	q.area.Center, ok = pointArg(args, r)
	return ok
}

func (q *geoQuery) setMember(z *store.ZSet, member []byte, r command.Reply) (ok bool) {
	if q.area.Center, ok = geoPoint(z, member); !ok {
		r.Error("ERR could not decode requested zset member")
	}
	return ok
}

func (q *geoQuery) setRadius(args [][]byte, r command.Reply) bool {
	radius, ok := engine.DoubleArg(args[0], "ERR need numeric radius", r)
	switch {
	case !ok:
		return false
	case radius < 0:
		r.Error("ERR radius cannot be negative")
		return false
	}
	q.unit, ok = unitArg(args[1], r)
	q.area.Box, q.area.Radius = false, radius*q.unit
	return ok
}

func (q *geoQuery) setBox(args [][]byte, r command.Reply) bool {
	width, ok := engine.DoubleArg(args[0], "ERR need numeric width", r)
	if !ok {
		return false
	}
	height, ok := engine.DoubleArg(args[1], "ERR need numeric height", r)
	switch {
	case !ok:
		return false
	case width < 0 || height < 0:
		r.Error("ERR height or width cannot be negative")
		return false
	}
	q.unit, ok = unitArg(args[2], r)
	q.area.Box, q.area.Width, q.area.Height = true, width*q.unit, height*q.unit
	return ok
}

// setPolygon parses "BYPOLYGON n lon lat..." and returns the number of arguments consumed.
func (q *geoQuery) setPolygon(args [][]byte, r command.Reply) (used int, ok bool) {
	n, ok := command.ParseInt(args[1])
	switch {
	case !ok:
		r.Error("ERR invalid number of vertices")
		return 0, false
	case n < 3 || n > int64(len(args)-2)/2:
		r.Error("ERR GEOSEARCH BYPOLYGON must have at least 3 vertices")
		return 0, false
	}
	vertices := make([]geohash.Point, n)
	for i := range vertices {
		if vertices[i], ok = pointArg(args[2+2*i:], r); !ok {
			return 0, false
		}
	}
	q.area, q.unit = geohash.Polygon(vertices), 1
	return 2 + 2*len(vertices), true
}

// polygonTestsMax limits the product of edges and candidates, which could otherwise keep every node busy for hours.
const polygonTestsMax = 1 << 30

// candidates counts the members in the geohash cells that cover the area.
func (q *geoQuery) candidates(z *store.ZSet) (n int) {
	for _, cell := range q.area.Scores() {
		n += z.Members.SearchScore(0, func(score float64) bool { return score >= cell.To })
		n -= z.Members.SearchScore(0, func(score float64) bool { return score >= cell.From })
	}
	return n
}

func (q *geoQuery) parse(tx *engine.Tx, z *store.ZSet, args [][]byte, r command.Reply) bool {
	for len(args) > 0 {
		n, ok := q.option(args, r)
		if n == 0 && ok && q.searchSyntax {
			n, ok = q.areaOption(tx, z, args, r)
		}
		if n == 0 && ok {
			r.Error(command.ErrSyntax)
		}
		if n == 0 || !ok {
			return false
		}
		args = args[n:]
	}
	return true
}

// option parses one output option and returns the number of arguments consumed, or 0 if it is not recognized.
func (q *geoQuery) option(args [][]byte, r command.Reply) (n int, ok bool) {
	opt, more := args[0], len(args) > 1
	switch {
	case engine.IsOption(opt, "withdist"):
		q.withDist = true
	case engine.IsOption(opt, "withhash"):
		q.withHash = true
	case engine.IsOption(opt, "withcoord"):
		q.withCoord = true
	case engine.IsOption(opt, "any"):
		q.anyMatch = true
	case engine.IsOption(opt, "asc"):
		q.order = 1
	case engine.IsOption(opt, "desc"):
		q.order = -1
	case engine.IsOption(opt, "storedist") && q.searchSyntax && q.store != nil:
		q.storeDist = true
	case engine.IsOption(opt, "count") && more:
		q.count, ok = cmdutil.IntAtLeast(args[1], 1, "ERR COUNT must be > 0", r)
		return 2, ok
	case (engine.IsOption(opt, "store") || engine.IsOption(opt, "storedist")) && q.mayStore && more:
		q.store, q.storeDist = args[1], engine.IsOption(opt, "storedist")
		return 2, true
	default:
		return 0, true
	}
	return 1, true
}

// areaOption parses one FROM or BY option and returns the number of arguments consumed, or 0 if it is not recognized.
// An option may be repeated, but not combined with its alternative.
func (q *geoQuery) areaOption(tx *engine.Tx, z *store.ZSet, args [][]byte, r command.Reply) (n int, ok bool) {
	switch opt, more := args[0], len(args)-1; {
	case engine.IsOption(opt, "bypolygon") && more >= 2 && tx.HasLevel(release.LevelCommands) &&
		!q.fromMember && !q.fromLonLat && !q.byRadius && !q.byBox:
		return q.setPolygon(args, r)
	case q.area.Vertices != nil: // a polygon has its own center and size
	case engine.IsOption(opt, "frommember") && more >= 1 && !q.fromLonLat:
		q.fromMember = true
		return 2, z == nil || q.setMember(z, args[1], r)
	case engine.IsOption(opt, "fromlonlat") && more >= 2 && !q.fromMember:
		q.fromLonLat = true
		return 3, q.setCenter(args[1:], r)
	case engine.IsOption(opt, "byradius") && more >= 2 && !q.byBox:
		q.byRadius = true
		return 3, q.setRadius(args[1:], r)
	case engine.IsOption(opt, "bybox") && more >= 3 && !q.byRadius:
		q.byBox = true
		return 4, q.setBox(args[1:], r)
	}
	return 0, true
}

// conflict returns the error for an invalid combination of options, or "".
func (q *geoQuery) conflict(c *command.Call) string {
	with := q.withDist || q.withHash || q.withCoord
	switch {
	case q.store != nil && with && q.searchSyntax:
		return "ERR GEOSEARCHSTORE is not compatible with WITHDIST, WITHHASH and WITHCOORD options"
	case q.store != nil && with:
		return "ERR STORE option in GEORADIUS is not compatible with WITHDIST, WITHHASH and WITHCOORD options"
	case q.searchSyntax && q.area.Vertices == nil && !q.fromMember && !q.fromLonLat:
		return "ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for " + string(c.Args[0])
	case q.searchSyntax && q.area.Vertices == nil && !q.byRadius && !q.byBox:
		return "ERR exactly one of BYRADIUS and BYBOX can be specified for " + string(c.Args[0])
	case q.anyMatch && q.count == 0:
		return "ERR the ANY argument requires COUNT argument"
	}
	return ""
}

// geoMatch is a member within the search area.
type geoMatch struct {
	zset.Entry
	at   geohash.Point
	dist float64 // from the center, in the query's unit
}

// geoMatchBytes is the size of a geoMatch, with an allowance for the growth of its slice.
const geoMatchBytes = 96

// search returns the matches, sorted and cut to COUNT. It calls grow for each, and gives up if that returns false.
func (q *geoQuery) search(tx *engine.Tx, z *store.ZSet, grow func() bool) []geoMatch {
	found := q.walk(tx, z, grow)
	order := q.order
	if order == 0 && q.count > 0 && !q.anyMatch {
		order = 1 // COUNT without ANY implies ASC
	}
	n := len(found)
	if q.count > 0 {
		n = int(min(q.count, int64(n)))
	}
	if order == 0 {
		return found[:n]
	}
	return topn.Stable(found, n, func(a, b *geoMatch) int { return order * cmp.Compare(a.dist, b.dist) })
}

// walk collects the matches from the geohash cells that cover the area.
func (q *geoQuery) walk(tx *engine.Tx, z *store.ZSet, grow func() bool) (found []geoMatch) {
	// The meter of a read counts sifting each member, and measuring, sorting and replying with those that remain.
	const siftSteps, candidateSteps = 3, 60
	// A script pays for finding each cell, and for testing each member in it.
	const cellSteps, distanceSteps, edgesPerStep = 100, 20, 4
	testSteps := distanceSteps + len(q.area.Vertices)/edgesPerStep
	sieve := q.area.Sieve()
	for _, cell := range q.area.Scores() {
		if !tx.Charge(cellSteps) {
			return nil
		}
		from := z.Members.SearchScore(0, func(score float64) bool { return score >= cell.From })
		for e := range z.Members.Ascend(from) {
			if e.Score >= cell.To {
				break
			}
			if q.anyMatch && int64(len(found)) >= q.count {
				return found
			}
			if !tx.Afford(siftSteps) || !tx.Charge(testSteps) {
				return nil
			}
			at := decodePoint(e.Score)
			if sieve.Excludes(at) {
				continue
			}
			if !tx.Afford(candidateSteps + len(q.area.Vertices)) {
				return nil
			}
			if meters, within := q.area.Distance(at); within {
				if !grow() {
					return nil
				}
				found = append(found, geoMatch{e, at, meters / q.unit})
			}
		}
	}
	return found
}

// entries converts the matches to sorted set entries.
func (q *geoQuery) entries(found []geoMatch) []zset.Entry {
	out := make([]zset.Entry, len(found))
	for i, p := range found {
		out[i] = p.Entry
		if q.storeDist {
			out[i].Score = p.dist
		}
	}
	return sorted(out)
}

func (q *geoQuery) reply(found []geoMatch, r command.Reply) {
	r.Array(len(found))
	with := engine.BoolInt(q.withDist) + engine.BoolInt(q.withHash) + engine.BoolInt(q.withCoord)
	for _, p := range found {
		if with > 0 {
			r.Array(1 + int(with))
		}
		r.BulkString(p.Member)
		if q.withDist {
			replyDistance(p.dist, r)
		}
		if q.withHash {
			r.Int(int64(p.Score))
		}
		if q.withCoord {
			replyPoint(p.at, r)
		}
	}
}
