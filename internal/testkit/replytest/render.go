package replytest

import (
	"fmt"
	"hash/crc32"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

const (
	shownBytesMax = 200 // longer strings are abbreviated
	shownHead     = 32  // length of the prefix that an abbreviation shows
)

var masks = []string{"int", "bulk", "array", "any", "unordered", "seconds"}

// Render prints a reply on one line.
func Render(v respclient.Value) string {
	var b strings.Builder
	render(&b, v)
	return b.String()
}

func render(b *strings.Builder, v respclient.Value) {
	switch v.Kind {
	case respclient.Simple:
		if v.Str == "" || strings.Trim(v.Str, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ") != "" {
			b.WriteString("(status) ")
		}
		b.WriteString(v.Str)
	case respclient.Error:
		b.WriteString("(error) " + v.Str)
	case respclient.Int:
		fmt.Fprintf(b, "(integer) %d", v.Int)
	case respclient.Bulk:
		b.WriteString(quote(v.Str))
	case respclient.Null:
		b.WriteString("(nil)")
	case respclient.NullArray:
		b.WriteString("(nil array)")
	case respclient.Double:
		b.WriteString("(double) " + v.Str)
	case respclient.BigNumber:
		b.WriteString("(big) " + v.Str)
	case respclient.Bool:
		fmt.Fprintf(b, "(%t)", v.Int == 1)
	case respclient.Verbatim:
		b.WriteString("(" + v.Format + ") " + quote(v.Str))
	default:
		renderElems(b, v)
	}
}

func renderElems(b *strings.Builder, v respclient.Value) {
	open, end := "[", "]"
	switch v.Kind {
	case respclient.Map:
		open, end = "{", "}"
	case respclient.Set:
		open, end = "#{", "}"
	case respclient.Push:
		open = ">["
	}
	b.WriteString(open)
	for i, e := range v.Elems {
		switch {
		case i == 0:
		case v.Kind == respclient.Map && i%2 == 1:
			b.WriteString(": ")
		default:
			b.WriteString(", ")
		}
		if e.Kind == respclient.Int {
			b.WriteString(strconv.FormatInt(e.Int, 10))
		} else {
			render(b, e)
		}
	}
	b.WriteString(end)
}

func quote(s string) string {
	if len(s) > shownBytesMax {
		return fmt.Sprintf("%s... (%d bytes, crc32 %08x)", quote(s[:shownHead]), len(s), crc32.ChecksumIEEE([]byte(s)))
	}
	return strconv.QuoteToASCII(s)
}

// masked renders a reply without the details that the marker ignores.
func masked(v respclient.Value, mask string) string {
	switch {
	case mask == "any":
		return "(any)"
	case mask == "int" && v.Kind == respclient.Int:
		return "(integer ~)"
	case mask == "bulk" && v.Kind == respclient.Bulk:
		return "(bulk ~)"
	case mask == "array" && v.Kind == respclient.Array:
		return "[~]"
	case mask == "unordered":
		v.Elems = Sorted(v.Elems)
	}
	return Render(v)
}

var integers = regexp.MustCompile(`-?\d+`)

// withinElapsed reports whether two rendered replies differ only by what the elapsed time, plus a second for rounding,
// can do to a number of seconds. Negative numbers are status codes and must be equal.
func withinElapsed(got, want string, elapsed time.Duration) bool {
	slack := int(elapsed.Round(time.Second).Seconds()) + 1
	return slices.Equal(integers.Split(got, -1), integers.Split(want, -1)) &&
		slices.EqualFunc(integers.FindAllString(got, -1), integers.FindAllString(want, -1), func(g, w string) bool {
			a, _ := strconv.Atoi(g)
			b, _ := strconv.Atoi(w)
			return a == b || min(a, b) >= 0 && max(a-b, b-a) <= slack
		})
}

// Sorted returns a copy of the replies, ordered by their rendered text.
func Sorted(vs []respclient.Value) []respclient.Value {
	return slices.SortedStableFunc(slices.Values(vs), func(a, b respclient.Value) int {
		return strings.Compare(Render(a), Render(b))
	})
}
