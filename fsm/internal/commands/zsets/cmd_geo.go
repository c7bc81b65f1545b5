package zsets

import (
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/geohash"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// A geospatial index is a sorted set whose scores are geohashes.
var geoCommands = []engine.Command{
	geoGroup.Write("geoadd key condition[NX | XX]@6.2.0 change[CH]@6.2.0 (longitude latitude member)...",
		-5, "3.2.0", command.DenyOOM, command.Update, geoadd,
		"Adds members with their coordinates to a sorted set.", "O(log(N)) a member, for N members of the set").
		WithPropagation(engine.Verbatim),
	geoRead("geodist key member1 member2 unit[M | KM | FT | MI]",
		-4, "3.2.0", geodist, "Returns the distance between two members.", "O(log(N)) for N members"),
	geoRead("geohash key member...",
		-2, "3.2.0", geohashes, "Returns the positions of members as geohash strings.", complexityPosition),
	geoRead("geopos key member...",
		-2, "3.2.0", geopos, "Returns the longitudes and latitudes of members.", complexityPosition),
	geoRead("geosearch key from[FROMMEMBER member | FROMLONLAT longitude latitude] "+
		"by(circle(BYRADIUS radius unit(M | KM | FT | MI)) | box((BYBOX width) height unit(M | KM | FT | MI)) | "+
		"polygon((BYPOLYGON num-vertices:integer) vertices(longitude latitude)...)@9.0.0) order[ASC | DESC] "+
		"count[COUNT count [ANY]] [WITHCOORD] [WITHDIST] [WITHHASH]",
		-7, "6.2.0", geosearch, "Returns the members in a circle or a box.", complexitySearch).WithCostMax(geoSearchCost),
	{Spec: command.Spec{
		Syntax: "geosearchstore destination source from[FROMMEMBER member | FROMLONLAT longitude latitude] " +
			"by(circle(BYRADIUS radius unit(M | KM | FT | MI)) | box((BYBOX width) height unit(M | KM | FT | MI)) | " +
			"polygon((BYPOLYGON num-vertices:integer) vertices(longitude latitude)...)@9.0.0) order[ASC | DESC] " +
			"count[COUNT count [ANY]] [STOREDIST]",
		Arity: -8, Flags: command.Write | command.DenyOOM, Group: "geo", Since: "6.2.0",
		Keys:    []command.KeySpec{engine.KeyAt(1, command.OW|command.Update), engine.KeyAt(2, command.RO|command.Access)},
		Summary: "Stores the members in a circle or a box.", Complexity: complexitySearch,
	}, Run: geosearchstore, CostMax: geoSearchCost, Amplifies: true},
	engine.Deprecated(radiusCommand("georadius key longitude latitude radius unit(M | KM | FT | MI) [WITHCOORD] "+
		"[WITHDIST] [WITHHASH] count[COUNT count [ANY]@6.2.0] order[ASC | DESC] [STORE key] [STOREDIST key]",
		-6, georadius, "Returns or stores the members in a radius around a position.").WithCostMax(geoSearchCost),
		"6.2.0", "`GEOSEARCH` and `GEOSEARCHSTORE` with `BYRADIUS`"),
	engine.Deprecated(radiusCommand("georadiusbymember key member radius unit(M | KM | FT | MI) [WITHCOORD] "+
		"[WITHDIST] [WITHHASH] count[COUNT count [ANY]] order[ASC | DESC] [STORE key] [STOREDIST key]",
		-5, georadiusbymember, "Returns or stores the members in a radius around a member.").WithCostMax(geoSearchCost),
		"6.2.0", "`GEOSEARCH` and `GEOSEARCHSTORE` with `BYRADIUS` and `FROMMEMBER`"),
	engine.Deprecated(geoRead("georadius_ro key longitude latitude radius unit(M | KM | FT | MI) [WITHCOORD] "+
		"[WITHDIST] [WITHHASH] count[COUNT count [ANY]@6.2.0] order[ASC | DESC]",
		-6, "3.2.10", georadius, "Returns the members in a radius around a position.", complexitySearch).
		WithCostMax(geoSearchCost),
		"6.2.0", "`GEOSEARCH` with `BYRADIUS`"),
	engine.Deprecated(geoRead("georadiusbymember_ro key member radius unit(M | KM | FT | MI) [WITHCOORD] [WITHDIST] "+
		"[WITHHASH] count[COUNT count [ANY]] order[ASC | DESC]",
		-5, "3.2.10", georadiusbymember,
		"Returns the members in a radius around a member.", complexitySearch).
		WithCostMax(geoSearchCost), "6.2.0", "`GEOSEARCH` with `BYRADIUS` and `FROMMEMBER`"),
}

const (
	complexityPosition = "O(log(N)) a member, for N members of the set"
	complexitySearch   = "O(log(N)^2 + M) for N members, M of which are in the cells that the area touches"
)

func geoRead(syntax string, arity int, since string, run engine.Executor, summary, complexity string) engine.Command {
	return geoGroup.Read(syntax, arity, since, 0, command.Access, run, summary, complexity)
}

// radiusCommand describes GEORADIUS or GEORADIUSBYMEMBER, which count as writes because of their STORE option.
func radiusCommand(syntax string, arity int, run engine.Executor, summary string) engine.Command {
	keys := engine.OneKey(command.RO | command.Access)
	for _, word := range []string{"STORE", "STOREDIST"} {
		keys = append(keys, command.KeySpec{Flags: command.OW | command.Update, Keyword: word, StartFrom: -arity, Step: 1})
	}
	return engine.Command{Spec: command.Spec{
		Syntax: syntax, Arity: arity, Flags: command.Write | command.DenyOOM | command.MovableKeys, Group: "geo", Since: "3.2.0",
		Keys: keys, KeysFunc: func(args [][]byte) []command.KeyRef { return findRadiusKeys(args, -arity) },
		OnlyReads: cmdutil.StoresNothing, Summary: summary, Complexity: complexitySearch,
	}, Run: run, Amplifies: true}
}

// findRadiusKeys returns the source key and the destination of the last STORE. ACL checks rely on it, so it must agree
// with the command's own parser. options is the index of the first option.
func findRadiusKeys(args [][]byte, options int) []command.KeyRef {
	keys := []command.KeyRef{{Pos: 1, Flags: command.RO | command.Access}}
	for i := options; i < len(args); i++ {
		switch {
		case engine.IsOption(args[i], "count"):
			i++
		case engine.IsOption(args[i], "store"), engine.IsOption(args[i], "storedist"):
			i++
			keys = append(keys[:1], command.KeyRef{Pos: i, Flags: command.OW | command.Update})
		}
	}
	return keys
}

func geoadd(tx *engine.Tx, c *command.Call, r command.Reply) {
	var o addOptions
	args := o.parse(c.Args[2:], true)
	if len(args) == 0 || len(args)%3 != 0 || o.nx && o.xx {
		r.Error(command.ErrSyntax)
		return
	}
	var members [][]byte
	var scores []float64
	for ; len(args) > 0; args = args[3:] {
		p, ok := pointArg(args, r)
		if !ok {
			return
		}
		members, scores = append(members, args[2]), append(scores, float64(geohash.Encode(p)))
	}
	addScores(tx, c.Args[1], members, scores, o, r)
}

// pointArg parses a longitude and a latitude.
func pointArg(args [][]byte, r command.Reply) (p geohash.Point, ok bool) {
	if p.Lon, ok = engine.DoubleArg(args[0], command.ErrNotFloat, r); !ok {
		return p, false
	}
	if p.Lat, ok = engine.DoubleArg(args[1], command.ErrNotFloat, r); !ok {
		return p, false
	}
	if !p.Valid() {
		r.Error("ERR invalid longitude,latitude pair " + formatFixed(p.Lon, 6) + "," + formatFixed(p.Lat, 6))
		return p, false
	}
	return p, true
}

// formatFixed formats f with the given number of decimals, like C's %f.
func formatFixed(f float64, digits int) string {
	return unicode15.ToLower(strings.TrimPrefix(strconv.FormatFloat(f, 'f', digits, 64), "+"))
}

// geoPoint returns the position of a member. z may be nil.
func geoPoint(z *store.ZSet, member []byte) (p geohash.Point, exists bool) {
	score, exists := z.Score(member)
	if !exists {
		return p, false
	}
	return decodePoint(score), true
}

func decodePoint(score float64) geohash.Point { return geohash.Decode(geohash.FromScore(score)) }

const errUnit = "ERR unsupported unit provided. please use M, KM, FT, MI"

// unitArg parses a distance unit and returns its length in meters.
func unitArg(arg []byte, r command.Reply) (meters float64, ok bool) {
	switch {
	case engine.IsOption(arg, "m"):
		return 1, true
	case engine.IsOption(arg, "km"):
		return 1000, true
	case engine.IsOption(arg, "ft"):
		return 0.3048, true
	case engine.IsOption(arg, "mi"):
		return 1609.34, true
	}
	r.Error(errUnit)
	return 0, false
}

// replyDistance writes a distance, as a string in both protocols.
func replyDistance(d float64, r command.Reply) { r.BulkString(formatFixed(d, 4)) }

func replyPoint(p geohash.Point, r command.Reply) {
	r.Array(2)
	r.Decimal(trimmedFixed(p.Lon))
	r.Decimal(trimmedFixed(p.Lat))
}

// trimmedFixed formats f with 17 decimals and strips trailing zeros.
func trimmedFixed(f float64) string {
	s := strings.TrimRight(strings.TrimRight(formatFixed(f, 17), "0"), ".")
	if s == "-0" {
		return "0"
	}
	return s
}

func geodist(tx *engine.Tx, c *command.Call, r command.Reply) {
	unit := 1.0
	switch {
	case len(c.Args) > 5:
		r.Error(command.ErrSyntax)
		return
	case len(c.Args) == 5:
		var ok bool
		if unit, ok = unitArg(c.Args[4], r); !ok {
			return
		}
	}
	_, z, ok := engine.Find[*store.ZSet](tx, c.Args[1], r)
	if !ok {
		return
	}
	a, foundA := geoPoint(z, c.Args[2])
	b, foundB := geoPoint(z, c.Args[3])
	if !foundA || !foundB {
		r.Null()
		return
	}
	replyDistance(geohash.Distance(a, b)/unit, r)
}

func geohashes(tx *engine.Tx, c *command.Call, r command.Reply) {
	_, z, ok := engine.Find[*store.ZSet](tx, c.Args[1], r)
	if !ok {
		return
	}
	r.Array(len(c.Args) - 2)
	for _, member := range c.Args[2:] {
		if p, exists := geoPoint(z, member); exists {
			r.BulkString(geohash.Text(p))
		} else {
			r.Null()
		}
	}
}

func geopos(tx *engine.Tx, c *command.Call, r command.Reply) {
	_, z, ok := engine.Find[*store.ZSet](tx, c.Args[1], r)
	if !ok {
		return
	}
	r.Array(len(c.Args) - 2)
	for _, member := range c.Args[2:] {
		if p, exists := geoPoint(z, member); exists {
			replyPoint(p, r)
		} else {
			r.NullArray()
		}
	}
}

// geoSearchCost charges for every member, and more if each has to be tested against the edges of a polygon.
func geoSearchCost(tx *engine.Tx, c *command.Call) int {
	const memberSteps, edgesPerStep = 20, 8
	steps := memberSteps
	if tx.HasLevel(release.LevelCommands) {
		steps += len(c.Args) / (2 * edgesPerStep)
	}
	return cmdutil.PerElement(steps)(tx, c)
}
