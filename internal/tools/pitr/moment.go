package pitr

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/archive"
)

// Moment is a moment as the command line gives it. The zero value is the newest.
type Moment struct {
	Time   string // see ParseTime
	Before string // a position, which follows "SHARD:" if there are several shards
}

// parse returns the target, and the beginning of the id of the shard that a position belongs to.
func (m Moment) parse(now time.Time) (to archive.Target, shard string, err error) {
	switch {
	case m.Time != "" && m.Before != "":
		err = errors.New("--to-time and --before cannot be used together")
	case m.Time != "":
		to.Time, err = ParseTime(m.Time, now)
	case m.Before != "":
		colon := strings.LastIndexByte(m.Before, ':')
		shard = m.Before[:max(colon, 0)]
		to.Before, err = archive.ParsePosition(m.Before[colon+1:])
	}
	return to, shard, err
}

// ParseTime parses a time as people type it, and returns Unix milliseconds. One without a zone is in that of now.
func ParseTime(text string, now time.Time) (int64, error) {
	words := strings.ToUpper(strings.Join(strings.Fields(text), " "))
	t, ok := parseRelative(words, now)
	if !ok {
		t, ok = parseAbsolute(words, now)
	}
	if !ok || t.UnixMilli() <= 0 {
		return 0, fmt.Errorf(`%q is no time: give one like 2026-12-17T20:01:47Z, "2026-12-17 21:01", 21:01:47, `+
			`"yesterday 21:01" or "10m ago"`, text)
	}
	return t.UnixMilli(), nil
}

var (
	spanPart = regexp.MustCompile(`^ ?([0-9]+(?:\.[0-9]+)?) ?([A-Z]+)`)
	// unixTime matches seconds, as "date +%s" and MONITOR print them, and milliseconds, as INFO does.
	unixTime = regexp.MustCompile(`^@?([0-9]{10})(?:\.([0-9]+)|([0-9]{3}))?$`)
)

var spanUnits = []struct {
	names string
	size  time.Duration
}{
	{" MS ", time.Millisecond},
	{" S SEC SECS SECOND SECONDS ", time.Second},
	{" M MIN MINS MINUTE MINUTES ", time.Minute},
	{" H HR HRS HOUR HOURS ", time.Hour},
	{" D DAY DAYS ", 24 * time.Hour},
	{" W WEEK WEEKS ", 7 * 24 * time.Hour},
}

// spanMax keeps a span from overflowing.
const spanMax = 100 * 365 * 24 * time.Hour

func parseRelative(text string, now time.Time) (time.Time, bool) {
	rest, ok := strings.CutSuffix(text, " AGO")
	for ok && rest != "" {
		part := spanPart.FindStringSubmatch(rest)
		if part == nil {
			return now, false
		}
		n, _ := strconv.ParseFloat(part[1], 64) // It has matched.
		rest, ok = rest[len(part[0]):], false
		for _, u := range spanUnits {
			if span := n * float64(u.size); strings.Contains(u.names, " "+part[2]+" ") && span < float64(spanMax) {
				now, ok = now.Add(-time.Duration(span)), true
			}
		}
	}
	return now, ok || text == "NOW"
}

func parseAbsolute(text string, now time.Time) (time.Time, bool) {
	if part := unixTime.FindStringSubmatch(text); part != nil {
		ms, err := strconv.ParseInt((part[1] + part[2] + part[3] + "000")[:13], 10, 64)
		return time.UnixMilli(ms), err == nil
	}
	// Other names of zones are ambiguous, and package time would take one that it does not know for UTC.
	local, offset := now.Zone()
	if rest, ok := strings.CutSuffix(text, " "+strings.ToUpper(local)); ok && local[0] != '+' && local[0] != '-' {
		text, now = rest, now.In(time.FixedZone(local, offset))
	}
	for _, name := range []string{"UTC", "GMT", "Z"} {
		if rest, ok := strings.CutSuffix(text, name); ok {
			text, now = strings.TrimSpace(rest), now.UTC()
		}
	}
	if rest, ok := strings.CutPrefix(text, "YESTERDAY "); ok {
		text = now.AddDate(0, 0, -1).Format("2006-01-02 ") + rest
	} else if text = strings.TrimPrefix(text, "TODAY "); strings.Contains(text[:min(len(text), 3)], ":") {
		text = now.Format("2006-01-02 ") + text
	}
	for _, clock := range []string{" 15:04:05", " 15:04", ""} {
		for _, zone := range []string{"", "-07:00", "-0700", "-07", " -07:00", " -0700", " -07"} {
			t, err := time.ParseInLocation("2006-01-02"+clock+zone, strings.Replace(text, "T", " ", 1), now.Location())
			if err == nil {
				return t, true
			}
		}
	}
	return now, false
}

// DescribeTime returns a time in UTC and in the zone of now, and how long ago it was.
func DescribeTime(ms int64, now time.Time) string {
	t := time.UnixMilli(ms).In(now.Location())
	return fmt.Sprintf("%s (%s local time, %s ago)", archive.FormatTime(ms), t.Format("2006-01-02 15:04:05 MST"),
		max(now.Sub(t), 0).Round(time.Second))
}
