package pitr

import (
	"encoding/binary"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"
	_ "time/tzdata" // The image has no zone files.
)

// localZone returns the zone of now. If that is the machine's, it reads TZ itself, because package time takes a value
// that it does not know for UTC without a word.
func localZone(now time.Time) (*time.Location, error) {
	tz, set := os.LookupEnv("TZ")
	if !set || now.Location() != time.Local {
		return now.Location(), nil
	}
	name := strings.TrimPrefix(tz, ":")
	if strings.HasPrefix(name, "/") {
		if data, err := os.ReadFile(name); err == nil {
			if zone, err := time.LoadLocationFromTZData(name, data); err == nil {
				return zone, nil
			}
		}
	} else if zone, err := time.LoadLocation(name); err == nil {
		return zone, nil
	} else if zone := posixZone(name, now); zone != nil {
		return zone, nil
	}
	return time.UTC, fmt.Errorf("TZ=%q names no time zone", tz)
}

// signedUTC matches a TZ that people mean as east of Greenwich, and POSIX reads as west.
var signedUTC = regexp.MustCompile(`^(?i:UTC|GMT)([+-]?[0-9:]*[1-9][0-9:]*)$`)

// posixZone returns the zone of a rule such as KST-9 or CET-1CEST,M3.5.0,M10.5.0/3, or nil. Package time reads such a
// rule only at the end of a zone file (RFC 8536), so it gets a file with one nameless zone, which the rule overrides.
func posixZone(rule string, now time.Time) *time.Location {
	block := binary.BigEndian.AppendUint32(append([]byte("TZif2"), make([]byte, 15+4*4)...), 1) // types
	block = append(binary.BigEndian.AppendUint32(block, 1), make([]byte, 6+1)...)               // bytes of names
	zone, err := time.LoadLocationFromTZData(rule, slices.Concat(block, block, []byte("\n"+rule+"\n")))
	if err != nil || signedUTC.MatchString(rule) {
		return nil
	}
	if name, _ := now.In(zone).Zone(); name == "" {
		return nil
	}
	return zone
}

// zoneHours has the abbreviations that mean the same everywhere. CST, PST, IST, BST and others do not.
var zoneHours = map[string]int{
	"Z": 0, "UTC": 0, "GMT": 0, "WET": 0, "WEST": 1, "CET": 1, "CEST": 2, "EET": 2, "EEST": 3, "MSK": 3, "HKT": 8,
	"JST": 9, "KST": 9, "AEST": 10, "AEDT": 11, "NZST": 12, "NZDT": 13, "EDT": -4, "EST": -5, "MDT": -6, "MST": -7,
	"PDT": -7,
}

// abbreviated returns the zone of an abbreviation, or nil. One that the local zone has around now needs no table.
func abbreviated(name string, now time.Time) *time.Location {
	for months := range 12 {
		if own, offset := now.AddDate(0, -months, 0).Zone(); strings.EqualFold(own, name) {
			return time.FixedZone(own, offset)
		}
	}
	if hours, known := zoneHours[name]; known {
		return time.FixedZone(name, hours*3600)
	}
	return nil
}

// inZone returns the instant at which the clocks of a zone showed wall, which is given as if in UTC. It refuses a time
// that a change of the clocks has repeated or skipped.
func inZone(wall time.Time, zone *time.Location) (time.Time, error) {
	var around, fitting []time.Time
	for _, days := range []int{-1, 1} {
		name, offset := wall.AddDate(0, 0, days).In(zone).Zone()
		t := wall.Add(-time.Duration(offset) * time.Second).In(time.FixedZone(name, offset))
		if slices.ContainsFunc(around, t.Equal) {
			continue
		}
		around = append(around, t)
		if _, actual := t.In(zone).Zone(); actual == offset {
			fitting = append(fitting, t)
		}
	}
	if len(fitting) == 1 {
		return fitting[0], nil
	}
	what := "occurs twice"
	if len(fitting) == 0 {
		what = "does not occur"
	}
	return wall, fmt.Errorf("it %s, because the clocks were changed: give %s", what, readings(around...))
}

// readings shows instants in a form that can be given as a time, and in UTC.
func readings(all ...time.Time) string {
	var out []string
	for _, t := range all {
		text := t.Format(time.RFC3339Nano)
		if utc := t.UTC().Format(time.RFC3339Nano); utc != text {
			text += " (" + utc + ")"
		}
		out = append(out, text)
	}
	return strings.Join(out, " or ")
}

// unknownZone is the error for a time that needs the local zone, if TZ names none.
func unknownZone(wall time.Time, why error) error {
	if part := signedUTC.FindStringSubmatch(os.Getenv("TZ")); part != nil {
		if offset, ok := parseOffset("+" + strings.TrimLeft(part[1], "+-")); ok {
			east, _ := inZone(wall, time.FixedZone("", offset)) // A fixed zone has each time once.
			west, _ := inZone(wall, time.FixedZone("", -offset))
			return fmt.Errorf("%w, and its sign is read both ways: give %s", why, readings(east, west))
		}
	}
	return fmt.Errorf("%w such as Asia/Seoul: give %s if UTC is meant, or %s with the offset of your zone", why,
		readings(wall), wall.Format("2006-01-02T15:04:05.999")+"+hh:mm")
}
