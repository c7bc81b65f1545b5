package expr

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/internal/search/cmdargs"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
)

func timeOf(v Value) (time.Time, bool) {
	const yearsStart, yearsEnd = -62167219200, 253402300800 // 0000-01-01 and 10000-01-01
	seconds, ok := v.Float()
	if !ok || !(seconds >= yearsStart && seconds < yearsEnd) {
		return time.Time{}, false
	}
	return time.Unix(int64(seconds), 0).UTC(), true
}

func startOfMonth(t time.Time) int64 {
	return time.Date(t.Year(), t.Month(), 1, 0, 0, 0, 0, time.UTC).Unix()
}

// beforeEpoch is for the calendar functions, which in Redis, unlike timefmt, give null for such a time.
func beforeEpoch(v Value) bool {
	seconds, _ := v.Float()
	return seconds < 0
}

func calendar(part func(time.Time) int64) function {
	return function{least: 1, most: 1, run: func(a []Value) Value {
		if t, ok := timeOf(a[0]); ok && !beforeEpoch(a[0]) {
			return Num(float64(part(t)))
		}
		return Value{Kind: Null}
	}}
}

// layouts translate directives of C's strftime.
var layouts = map[byte]string{
	'Y': "2006", 'y': "06", 'm': "01", 'd': "02", 'e': "_2", 'j': "002", 'H': "15", 'I': "03", 'M': "04", 'S': "05",
	'p': "PM", 'a': "Mon", 'A': "Monday", 'b': "Jan", 'h': "Jan", 'B': "January", 'z': "-0700", 'Z': "MST",
	'F': "2006-01-02", 'T': "15:04:05", 'R': "15:04", 'D': "01/02/06", 'c': "Mon Jan _2 15:04:05 2006",
}

// shorthands replaces the directives that stand for several, or for a blank.
var shorthands = strings.NewReplacer("%%", "%%", "%F", "%Y-%m-%d", "%T", "%H:%M:%S", "%X", "%H:%M:%S", "%R", "%H:%M",
	"%D", "%m/%d/%y", "%x", "%m/%d/%y", "%r", "%I:%M:%S %p", "%c", "%a %b %e %H:%M:%S %Y", "%n", "\n", "%t", "\t")

// timeFormatBytesMax bounds the format of timefmt and parsetime.
const timeFormatBytesMax = 1024

func checkTimeFormat(format string) string {
	if len(format) > timeFormatBytesMax {
		panic(cmdargs.Errorf("ERR a time format is longer than %d bytes", timeFormatBytesMax))
	}
	return format
}

// eachDirective splits a format into the letters of its directives and literal bytes.
func eachDirective(format string, directive, literal func(byte)) {
	for i := 0; i < len(format); i++ {
		if format[i] != '%' || i+1 == len(format) {
			literal(format[i])
			continue
		}
		i++
		if format[i] == '%' {
			literal('%')
		} else {
			directive(format[i])
		}
	}
}

func unknownDirective(letter byte) cmdargs.Error {
	return cmdargs.Unsupported("the time format %" + string([]byte{letter}))
}

func layoutOf(letter byte) string {
	if layouts[letter] == "" {
		panic(unknownDirective(letter))
	}
	return layouts[letter]
}

func formatTime(a []Value) Value {
	t, ok := timeOf(a[0])
	format, out := "%FT%TZ", []byte(nil)
	if len(a) > 1 {
		format = checkTimeFormat(a[1].Text())
	}
	if !ok || format == "" {
		return Value{Kind: Null}
	}
	eachDirective(shorthands.Replace(format), func(letter byte) { out = appendDirective(out, t, letter) },
		func(c byte) { out = append(out, c) })
	return Str(string(out))
}

func appendDirective(out []byte, t time.Time, letter byte) []byte {
	isoYear, isoWeek := t.ISOWeek()
	sinceSunday, sinceMonday := int(t.Weekday()), (int(t.Weekday())+6)%7
	switch letter {
	case 's':
		return fmt.Append(out, t.Unix())
	case 'u':
		return fmt.Append(out, sinceMonday+1)
	case 'w':
		return fmt.Append(out, sinceSunday)
	case 'U':
		return fmt.Appendf(out, "%02d", (t.YearDay()+6-sinceSunday)/7)
	case 'W':
		return fmt.Appendf(out, "%02d", (t.YearDay()+6-sinceMonday)/7)
	case 'V':
		return fmt.Appendf(out, "%02d", isoWeek)
	case 'G':
		return fmt.Append(out, isoYear)
	case 'Z':
		return append(out, "GMT"...)
	}
	return t.AppendFormat(out, layoutOf(letter))
}

// parseTime follows C's strptime, as Redis does: numbers need no leading zeros, blanks are optional, and what follows
// the last directive is ignored, as is a zone. The parts that the format lacks are those of day 0 of January 1900.
func parseTime(a []Value) Value {
	s := timeScanner{rest: a[0].Text(), year: 1900, month: 1}
	eachDirective(shorthands.Replace(checkTimeFormat(a[1].Text())), s.directive, s.literal)
	if s.failed {
		return Value{Kind: Null}
	}
	if s.twelveHours && s.afternoon {
		s.hour += 12
	}
	return Num(float64(time.Date(s.year, time.Month(s.month), s.day, s.hour, s.minute, s.second, 0, time.UTC).Unix()))
}

type timeScanner struct {
	rest                                   string
	year, month, day, hour, minute, second int
	twelveHours, afternoon, failed         bool
}

const blanks = " \t\n\v\f\r"

func (s *timeScanner) literal(c byte) {
	switch {
	case strings.IndexByte(blanks, c) >= 0:
		s.rest = strings.TrimLeft(s.rest, blanks)
	case s.rest != "" && s.rest[0] == c:
		s.rest = s.rest[1:]
	default:
		s.failed = true
	}
}

func (s *timeScanner) directive(letter byte) {
	switch letter {
	case 'Y':
		s.year = s.number(0, 9999)
	case 'y':
		s.year = 1969 + (s.number(0, 99)+31)%100
	case 'm':
		s.month = s.number(1, 12)
	case 'b', 'h', 'B':
		s.month = 1 + s.name(12, func(i int) string { return time.Month(i + 1).String() })
	case 'd', 'e':
		s.day = s.number(1, 31)
	case 'j':
		s.month, s.day = 1, s.number(1, 366)
	case 'a', 'A':
		s.name(7, func(i int) string { return time.Weekday(i).String() })
	case 'H':
		s.hour, s.twelveHours = s.number(0, 23), false
	case 'I':
		s.hour, s.twelveHours = s.number(1, 12)%12, true
	case 'p':
		s.afternoon = s.name(2, func(i int) string { return []string{"AM", "PM"}[i] }) == 1
	case 'M':
		s.minute = s.number(0, 59)
	case 'S':
		s.second = s.number(0, 61)
	case 's':
		s.unixTime()
	case 'z', 'Z':
		s.rest = strings.TrimLeft(s.rest, blanks)
		s.rest = s.rest[strings.IndexAny(s.rest[:min(len(s.rest), 16)]+" ", blanks):]
	default:
		panic(unknownDirective(letter))
	}
}

func (s *timeScanner) unixTime() {
	digits := len(s.rest) - len(strings.TrimLeft(s.rest, "0123456789"))
	t, ok := timeOf(Str(s.rest[:digits]))
	*s = timeScanner{
		rest: s.rest[digits:], failed: s.failed || !ok,
		year: t.Year(), month: int(t.Month()), day: t.Day(), hour: t.Hour(), minute: t.Minute(), second: t.Second(),
	}
}

func (s *timeScanner) digit() (digit int, is bool) {
	if s.rest == "" || s.rest[0] < '0' || s.rest[0] > '9' {
		return 0, false
	}
	digit, s.rest = int(s.rest[0]-'0'), s.rest[1:]
	return digit, true
}

// number reads at most as many digits as most has.
func (s *timeScanner) number(least, most int) int {
	s.rest = strings.TrimLeft(s.rest, blanks)
	n, found := s.digit()
	for digits := len(strconv.Itoa(most)); digits > 1 && 10*n <= most; digits-- {
		if digit, is := s.digit(); is {
			n = 10*n + digit
		}
	}
	s.failed = s.failed || !found || n < least || n > most
	return n
}

// name reads one of some names, or its first three letters, and returns its number.
func (s *timeScanner) name(count int, nameOf func(int) string) int {
	for i := range count {
		name := nameOf(i)
		for _, form := range []string{name, name[:min(3, len(name))]} {
			if len(s.rest) >= len(form) && unicode15.EqualFold(s.rest[:len(form)], form) {
				s.rest = s.rest[len(form):]
				return i
			}
		}
	}
	s.failed = true
	return 0
}
