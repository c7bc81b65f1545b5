package pitr

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// Moment is a moment as the command line gives it. The zero value is the newest.
type Moment struct {
	Time string // see ParseTime
	// Before is a position, which follows "SHARD:" if there are several shards. The name of a command stands for the
	// position of its last use.
	Before string
}

// namesCommand reports whether Before has the name of a command. Every position has a digit.
func (m Moment) namesCommand() bool {
	return m.Before != "" && !strings.ContainsAny(m.Before, "0123456789")
}

// parse returns the target, and the beginning of the id of the shard that a position belongs to.
func (m Moment) parse(now time.Time) (to archive.Target, shard string, err error) {
	switch {
	case m.Time != "" && m.Before != "":
		err = errors.New("--to-time and --before cannot be used together")
	case m.Time != "":
		to.Time, err = ParseTime(m.Time, now)
	case m.namesCommand(): // Source.Extract finds its position.
	case m.Before != "":
		colon := strings.LastIndexByte(m.Before, ':')
		shard = m.Before[:max(colon, 0)]
		to.Before, err = archive.ParsePosition(m.Before[colon+1:])
	}
	return to, shard, err
}

// ParseTime parses a time as people type it and as programs print it, and returns Unix milliseconds. One without a zone
// is in that of now.
func ParseTime(text string, now time.Time) (int64, error) {
	t, err := parseTime(strings.ToUpper(strings.Join(strings.Fields(text), " ")), now)
	switch {
	case errors.Is(err, errNoTime), err == nil && t.UnixMilli() <= 0:
		return 0, fmt.Errorf(`%q is no time: give one like 2026-12-17T20:01:47Z, "2026-12-17 21:01", 21:01:47, `+
			`"yesterday 8pm" or "10m ago"`, text)
	case err != nil:
		return 0, fmt.Errorf("the time %q is unclear: %w", text, err)
	}
	return t.UnixMilli(), nil
}

func parseTime(words string, now time.Time) (time.Time, error) {
	if t, ok := parseRelative(words, now); ok {
		return t, nil
	}
	if part := unixTime.FindStringSubmatch(words); part != nil {
		ms, err := strconv.ParseInt((part[1] + part[2] + part[3] + "000")[:13], 10, 64)
		return time.UnixMilli(ms), err
	}
	if c, ok := parseCalendar(words); ok {
		return c.resolve(now)
	}
	return now, errNoTime
}

// spanWords turns the words of a span into numbers.
var spanWords = strings.NewReplacer(" HALF AN ", " 0.5 ", " HALF A ", " 0.5 ", " AND ", " ", ", ", " ", " AN ", " 1 ",
	" A ", " 1 ", " ONE ", " 1 ", " TWO ", " 2 ", " THREE ", " 3 ", " FIVE ", " 5 ", " TEN ", " 10 ", " FOUR ", " 4 ")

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
	rest = spanWords.Replace(spanWords.Replace(" " + rest)) // Two words in a row share a space.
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

// DescribeTime returns a time in UTC and in the zone of now, and how long ago it was.
func DescribeTime(ms int64, now time.Time) string {
	zone, err := localZone(now)
	t := time.UnixMilli(ms).In(zone)
	if err != nil {
		return fmt.Sprintf("%s (%s ago; %s)", archive.FormatTime(ms), max(now.Sub(t), 0).Round(time.Second), err)
	}
	return fmt.Sprintf("%s (%s local time, %s ago)", archive.FormatTime(ms), t.Format("2006-01-02 15:04:05 MST"),
		max(now.Sub(t), 0).Round(time.Second))
}
