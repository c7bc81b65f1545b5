package expr

import (
	"math"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/redoubtdb/redoubt/fsm/internal/search/cmdargs"
	"github.com/redoubtdb/redoubt/fsm/internal/search/text"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/geohash"
)

type function struct {
	least, most int
	run         func(args []Value) Value
	inexact     bool // see Scope.Exact
}

var functions = map[string]function{
	"abs": numeric(math.Abs, false), "ceil": numeric(math.Ceil, false), "floor": numeric(math.Floor, false),
	"sqrt": numeric(math.Sqrt, false),
	"log":  numeric(math.Log, true), "log2": numeric(math.Log2, true), "exp": numeric(math.Exp, true),

	"exists":      {least: 1, most: 1, run: func(a []Value) Value { return boolean(a[0].Kind != Missing) }},
	"case":        {least: 3, most: 3},
	"to_number":   {least: 1, most: 1, run: toNumber},
	"to_str":      {least: 1, most: 1, run: func(a []Value) Value { return Str(a[0].Text()) }},
	"geodistance": {least: 2, most: 4, run: geoDistance},

	"lower":      ofString(lower),
	"upper":      ofString(upper),
	"strlen":     textual(1, 1, func(a []Value) Value { return Num(float64(len(a[0].Text()))) }),
	"startswith": textual(2, 2, func(a []Value) Value { return boolean(strings.HasPrefix(a[0].Text(), a[1].Text())) }),
	"contains":   textual(2, 2, contains),
	"substr":     textual(3, 3, substringWithin),
	"split":      textual(1, 3, split),
	"format":     textual(1, 1000, format),

	"timefmt":     {least: 1, most: 2, run: formatTime},
	"parsetime":   textual(2, 2, parseTime),
	"minute":      calendar(func(t time.Time) int64 { return t.Truncate(time.Minute).Unix() }),
	"hour":        calendar(func(t time.Time) int64 { return t.Truncate(time.Hour).Unix() }),
	"day":         calendar(func(t time.Time) int64 { return t.Truncate(24 * time.Hour).Unix() }),
	"month":       calendar(startOfMonth),
	"dayofweek":   calendar(func(t time.Time) int64 { return int64(t.Weekday()) }),
	"dayofmonth":  calendar(func(t time.Time) int64 { return int64(t.Day()) }),
	"dayofyear":   calendar(func(t time.Time) int64 { return int64(t.YearDay() - 1) }),
	"monthofyear": calendar(func(t time.Time) int64 { return int64(t.Month() - 1) }),
	"year":        calendar(func(t time.Time) int64 { return int64(t.Year()) }),
}

func numeric(f func(float64) float64, inexact bool) function {
	return function{1, 1, func(a []Value) Value {
		if x, ok := a[0].Float(); ok {
			return Num(f(x))
		}
		return Num(math.NaN())
	}, inexact}
}

// textual makes a function that is null unless its first argument has a text.
func textual(least, most int, run func([]Value) Value) function {
	return function{least: least, most: most, run: func(a []Value) Value {
		if a[0].Kind != String && a[0].Kind != Number {
			return Value{Kind: Null}
		}
		return run(a)
	}}
}

// ofString makes a function that is null unless its argument is a string.
func ofString(run func([]Value) Value) function {
	return function{least: 1, most: 1, run: func(a []Value) Value {
		if a[0].Kind != String {
			return Value{Kind: Null}
		}
		return run(a)
	}}
}

func toNumber(a []Value) Value {
	x, ok := a[0].Float()
	if !ok {
		panic(cmdargs.Errorf("to_number: cannot convert string '%.100s'", a[0].Text()))
	}
	return Num(x)
}

func lower(a []Value) Value { return Str(text.Lower(a[0].Text())) }

func upper(a []Value) Value {
	if s := a[0].Text(); utf8.ValidString(s) {
		return Str(unicode15.ToUpper(s))
	}
	return a[0]
}

// contains counts occurrences, also those that overlap.
func contains(a []Value) Value {
	s, part, n := a[0].Text(), a[1].Text(), 0
	if part == "" {
		return Num(float64(len(s) + 1))
	}
	for at := strings.Index(s, part); at >= 0; at = strings.Index(s, part) {
		s, n = s[at+1:], n+1
		if n*len(part) > 64*StringBytesMax {
			panic(errTooLong)
		}
	}
	return Num(float64(n))
}

// substringWithin is substring, but as in Redis an offset before the start gives nothing.
func substringWithin(a []Value) Value {
	part := substring(a)
	if from, _ := a[1].Float(); math.Trunc(from) < -float64(len(a[0].Text())) {
		return Str("")
	}
	return part
}

// substring counts in bytes: a negative offset from the end, and a negative length back from the end.
func substring(a []Value) Value {
	s := a[0].Text()
	from, isFrom := a[1].Float()
	n, isN := a[2].Float()
	if !isFrom || !isN || math.IsNaN(from) || math.IsNaN(n) {
		panic(cmdargs.Error("Invalid type for argument of substr: expected a number"))
	}
	size := float64(len(s))
	if from < 0 {
		from += size
	}
	from = math.Trunc(min(max(from, 0), size))
	if n < 0 {
		n = max(0, size-from+n)
	}
	return Str(s[int(from):int(min(from+n, size))])
}

var errTooLong = cmdargs.Errorf("ERR a function's result is larger than %d bytes", StringBytesMax)

func split(a []Value) Value {
	separators, strip := ",", " "
	if len(a) > 1 {
		separators = a[1].Text()
	}
	if len(a) > 2 {
		strip = a[2].Text()
	}
	if len(separators)+len(strip) > 256 {
		panic(cmdargs.Error("ERR split takes up to 256 bytes of separators and characters to strip"))
	}
	list := Value{Kind: List}
	separates := func(c rune) bool { return strings.ContainsRune(separators, c) }
	for part := range strings.FieldsFuncSeq(a[0].Text(), separates) {
		if part = strings.Trim(part, strip); part != "" {
			list.List = append(list.List, Str(part))
		}
		if len(list.List) > StringBytesMax/64 {
			panic(errTooLong)
		}
	}
	return list
}

func format(a []Value) Value {
	var out strings.Builder
	for rest, args := a[0].Text(), a[1:]; ; {
		plain, after, found := strings.Cut(rest, "%")
		out.WriteString(plain)
		switch {
		case out.Len() > StringBytesMax:
			panic(errTooLong)
		case !found:
			return Str(out.String())
		case after == "":
			panic(cmdargs.Error("Bad format string!"))
		case after[0] == '%':
			out.WriteByte('%')
		case after[0] != 's':
			panic(cmdargs.Error("Unknown format specifier passed"))
		case len(args) == 0:
			panic(cmdargs.Error("Not enough arguments for format"))
		case args[0].Absent():
			out.WriteString("(null)")
			args = args[1:]
		default:
			out.WriteString(args[0].Text())
			args = args[1:]
		}
		rest = after[1:]
	}
}

// ParsePoint parses "longitude,latitude". A blank may take the place of the comma.
func ParsePoint(s string) (p geohash.Point, ok bool) {
	at := strings.IndexByte(s, ',')
	if at < 0 {
		at = strings.IndexByte(s, ' ')
	}
	if at < 0 {
		return p, false
	}
	lon, isLon := cmdargs.ParseFloat(unicode15.TrimSpace(s[:at]))
	lat, isLat := cmdargs.ParseFloat(unicode15.TrimSpace(s[at+1:]))
	p = geohash.Point{Lon: lon, Lat: lat}
	return p, isLon && isLat && p.Valid()
}

// geoDistance takes two points, each as one string or two numbers, and returns meters with two decimals.
func geoDistance(a []Value) Value {
	var points [2]geohash.Point
	for i := range points {
		ok := false
		if len(a) > 0 {
			points[i], ok = ParsePoint(a[0].Str)
		}
		if !ok && len(a) > 1 {
			lon, isLon := a[0].Float()
			lat, isLat := a[1].Float()
			points[i], a = geohash.Point{Lon: lon, Lat: lat}, a[1:]
			ok = isLon && isLat && points[i].Valid()
		}
		if !ok {
			return Num(math.NaN())
		}
		a = a[1:]
	}
	return Num(math.Round(geohash.Distance(points[0], points[1])*100) / 100)
}
