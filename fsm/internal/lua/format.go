package lua

import (
	"fmt"
	"math"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/lua/syntax"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
)

// stringFormat implements string.format with the semantics of C's printf.
func stringFormat(c *Call) {
	f := c.String(0)
	var b strings.Builder
	arg := 0
	for i := 0; i < len(f); i++ {
		if f[i] != '%' {
			b.WriteByte(f[i])
			continue
		}
		if i++; i < len(f) && f[i] == '%' {
			b.WriteByte('%')
			continue
		}
		if arg++; arg >= c.NArgs() {
			c.ArgError(arg, "no value")
		}
		spec, n := formatSpec(c, f[i:])
		if i += n; i >= len(f) {
			c.Errorf("invalid option '%%' to 'format'")
		}
		out := formatOne(c, spec, f[i], arg)
		c.st.CheckStringSize(b.Len() + len(out))
		c.st.Spend(8 + len(out)/stepBytes)
		b.WriteString(out)
	}
	c.st.CheckStringSize(b.Len())
	c.PushString(b.String())
}

// formatSpec reads flags, width and precision, two digits each at most.
func formatSpec(c *Call, f string) (spec string, n int) {
	for n < len(f) && strings.IndexByte("-+ #0", f[n]) >= 0 {
		n++
	}
	if n > 5 {
		c.Errorf("invalid format (repeated flags)")
	}
	n += digits(f[n:])
	if n < len(f) && f[n] == '.' {
		n++
		n += digits(f[n:])
	}
	if n < len(f) && syntax.IsDigit(f[n]) {
		c.Errorf("invalid format (width or precision too long)")
	}
	return f[:n], n
}

func digits(s string) int {
	n := 0
	for n < 2 && n < len(s) && syntax.IsDigit(s[n]) {
		n++
	}
	return n
}

func formatOne(c *Call, spec string, verb byte, arg int) string {
	switch verb {
	case 'c':
		return truncateAtNUL(pad(spec, string([]byte{byte(toInt(c.Number(arg)))})))
	case 'd', 'i':
		return fmt.Sprintf("%"+spec+"d", Integer(c.Number(arg)))
	case 'u':
		return fmt.Sprintf("%"+strings.Trim(spec, "+ ")+"d", uint64(Integer(c.Number(arg))))
	case 'o', 'x', 'X':
		n := uint64(Integer(c.Number(arg)))
		if n == 0 {
			spec = strings.ReplaceAll(spec, "#", "") // C has no prefix for 0
		}
		return fmt.Sprintf("%"+spec+string(rune(verb)), n)
	case 'e', 'E', 'f', 'g', 'G':
		return formatFloat(spec, verb, c.Number(arg))
	case 'q':
		return `"` + quoter.Replace(c.String(arg)) + `"`
	case 's':
		s := c.String(arg)
		if !strings.Contains(spec, ".") && len(s) >= 100 {
			return s // longer than any width
		}
		return pad(spec, truncateAtNUL(s))
	}
	c.Errorf("invalid option '%%%c' to 'format'", verb)
	return ""
}

// truncateAtNUL truncates s at the first NUL, as C's printf would.
func truncateAtNUL(s string) string {
	s, _, _ = strings.Cut(s, "\x00")
	return s
}

// Integer truncates n as amd64 does, on every architecture: NaN and values out of range become math.MinInt64.
func Integer(n float64) int64 {
	if n != n || n >= 1<<63 || n < -1<<63 {
		return math.MinInt64
	}
	return int64(n)
}

// pad applies width and precision to bytes: fmt would count characters.
func pad(spec, s string) string {
	left := strings.Contains(spec, "-")
	spec = strings.TrimLeft(spec, "-+ #0")
	width, prec, hasPrec := strings.Cut(spec, ".")
	if n := atoi(prec); hasPrec && n < len(s) {
		s = s[:n]
	}
	fill := strings.Repeat(" ", max(0, atoi(width)-len(s)))
	if left {
		return s + fill
	}
	return fill + s
}

func atoi(s string) int {
	n := 0
	for i := range len(s) {
		n = n*10 + int(s[i]-'0')
	}
	return n
}

func formatFloat(spec string, verb byte, n float64) string {
	if math.IsInf(n, 0) || math.IsNaN(n) {
		text := FormatNumber(n)
		if n > 0 && strings.Contains(spec, "+") {
			text = "+" + text
		} else if n > 0 && strings.Contains(spec, " ") {
			text = " " + text
		}
		if verb < 'a' {
			text = unicode15.ToUpper(text)
		}
		width, _, _ := strings.Cut(spec, ".")
		return pad(width, text)
	}
	if !strings.Contains(spec, ".") {
		spec += ".6" // C's default, for g too
	}
	return fmt.Sprintf("%"+spec+string(rune(verb)), n)
}

// quoter escapes a string for %q.
var quoter = strings.NewReplacer(`"`, `\"`, `\`, `\\`, "\n", "\\\n", "\r", `\r`, "\x00", `\000`)
