package pitr

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// errNoTime means that a text has none of the forms of a time.
var errNoTime = errors.New("no time")

// calendarTime has the parts of a date and a time of day that a text gives, in whatever order. That covers ISO 8601,
// what date and journalctl print, and Redis's log.
type calendarTime struct {
	year, month, day int // 0 if not given
	clock            time.Duration
	hasClock         bool
	weekday          string
	// dayWord is TODAY or YESTERDAY. zone is an abbreviation, and offset is in seconds.
	dayWord, zone string
	offset        *int
}

var (
	redisLogPrefix = regexp.MustCompile(`^[0-9]+:[MSCX] `)
	isoDate        = regexp.MustCompile(`\b([0-9]{4})[-/]([0-9]{2})[-/]([0-9]{2})(T|Z$|\b)`)
	timeOfDay      = regexp.MustCompile(
		`(?:^| )([0-9]{1,2})(?::([0-9]{2})(?::([0-9]{2})(?:[.,]([0-9]+))?)?(?: ?([AP])\.?M\b\.?)?| ?([AP])\.?M\b\.?)`)
	utcOffset = regexp.MustCompile(`^([+-])([01]?[0-9])(?::?([0-5][0-9]))?$`)
)

// number reads digits that a pattern has matched. None are 0.
func number(digits string) int {
	n, _ := strconv.Atoi(digits)
	return n
}

// parseCalendar reads a text in upper case with single spaces.
func parseCalendar(text string) (c calendarTime, ok bool) {
	text = redisLogPrefix.ReplaceAllString(text, "")
	text = strings.NewReplacer("NOON", "12:00", "MIDNIGHT", "0:00").Replace(text)
	if part := isoDate.FindStringSubmatch(text); part != nil {
		c.year, c.month, c.day = number(part[1]), number(part[2]), number(part[3])
		if c.year*c.month*c.day == 0 {
			return c, false
		}
		text = strings.Replace(text, part[0], " "+strings.TrimPrefix(part[4], "T"), 1)
	}
	if part := timeOfDay.FindStringSubmatch(text); part != nil {
		if !c.setClock(part[1], part[2], part[3], part[4], part[5]+part[6]) {
			return c, false
		}
		text = strings.Replace(text, part[0], " | ", 1) // The bar keeps a digit too many from passing for a day.
		if _, rest, _ := strings.Cut(text, " | "); rest != "" && rest[0] >= '0' && rest[0] <= '9' {
			return c, false
		}
		text = strings.Replace(text, "|", "", 1)
	}
	for word := range strings.FieldsSeq(strings.ReplaceAll(text, ",", " ")) {
		if !c.setWord(word) {
			return c, false
		}
	}
	if c.month != 0 {
		return c, c.day != 0 && c.dayWord == ""
	}
	return c, c.hasClock && c.day == 0 && c.year == 0 && c.weekday == ""
}

func (c *calendarTime) setClock(hours, minutes, seconds, fraction, half string) bool {
	h, m, s := number(hours), number(minutes), number(seconds)
	if half != "" {
		if h < 1 || h > 12 {
			return false
		}
		h %= 12
	}
	if half == "P" {
		h += 12
	}
	c.clock = time.Duration((h*60+m)*60+s)*time.Second + time.Duration(number((fraction + "000")[:3]))*time.Millisecond
	c.hasClock = true
	return h < 24 && m < 60 && s < 60
}

// setWord takes a word, and reports whether it is a part that was not given yet.
func (c *calendarTime) setWord(word string) bool {
	abbreviates := func(name fmt.Stringer) bool {
		return len(word) >= 3 && strings.HasPrefix(strings.ToUpper(name.String()), word)
	}
	for m := time.January; m <= time.December; m++ {
		if abbreviates(m) {
			return setOnce(&c.month, int(m))
		}
	}
	for d := time.Sunday; d <= time.Saturday; d++ {
		if abbreviates(d) {
			return setOnce(&c.weekday, d.String())
		}
	}
	if offset, ok := parseOffset(word); ok {
		return setOnce(&c.offset, &offset)
	}
	switch digits := strings.Trim(word, "0123456789") == ""; {
	case digits && len(word) == 4:
		return setOnce(&c.year, number(word))
	case digits && len(word) <= 2:
		return setOnce(&c.day, number(word))
	case word == "TODAY", word == "YESTERDAY":
		return setOnce(&c.dayWord, word)
	case word == "AT":
		return true
	}
	return len(word) <= 5 && strings.Trim(word, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") == "" && setOnce(&c.zone, word)
}

func setOnce[T comparable](field *T, value T) bool {
	var unset T
	was := *field
	*field = value
	return was == unset && value != unset
}

// parseOffset returns the seconds of +09, -0330 or +05:45.
func parseOffset(word string) (int, bool) {
	part := utcOffset.FindStringSubmatch(word)
	if part == nil {
		return 0, false
	}
	return number(part[1]+"1") * (number(part[2])*3600 + number(part[3])*60), true
}

// resolve returns the instant. What the text leaves out comes from now.
func (c *calendarTime) resolve(now time.Time) (time.Time, error) {
	zone, unknown := localZone(now)
	now = now.In(zone)
	switch {
	case c.offset != nil: // Go prints an abbreviation after it.
		if named := abbreviated(c.zone, now); named != nil {
			if _, offset := now.In(named).Zone(); offset != *c.offset {
				return now, errNoTime
			}
		}
		zone, unknown = time.FixedZone("", *c.offset), nil
	case c.zone != "":
		if zone = abbreviated(c.zone, now); zone == nil {
			return now, fmt.Errorf("%s is unknown, or means different zones in different places: give an offset such "+
				"as -08:00, or set TZ", c.zone)
		}
		now, unknown = now.In(zone), nil
	}
	wall, err := c.wall(now)
	switch {
	case err != nil:
		return now, err
	case unknown != nil:
		return now, unknownZone(wall, unknown)
	}
	return inZone(wall, zone)
}

// wall returns the date and the time of day as if they were in UTC. A date without a year is the latest such date.
func (c *calendarTime) wall(now time.Time) (time.Time, error) {
	year, month, day := now.Date()
	date := time.Date(year, month, day, 0, 0, 0, 0, time.UTC)
	switch {
	case c.dayWord == "YESTERDAY":
		date = date.AddDate(0, 0, -1)
	case c.month != 0:
		tomorrow := date.AddDate(0, 0, 1) // It has begun in other zones.
		if c.year != 0 {
			year = c.year
		} else if time.Date(year, time.Month(c.month), c.day, 0, 0, 0, 0, time.UTC).After(tomorrow) {
			year--
		}
		date = time.Date(year, time.Month(c.month), c.day, 0, 0, 0, 0, time.UTC)
		if date.Day() != c.day || int(date.Month()) != c.month {
			return date, errNoTime
		}
	}
	if c.weekday != "" && c.weekday != date.Weekday().String() {
		return date, fmt.Errorf("%s is a %s", date.Format(time.DateOnly), date.Weekday())
	}
	return date.Add(c.clock), nil
}
