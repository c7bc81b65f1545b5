package nodecall

import (
	"slices"
	"strconv"
	"strings"
)

// sitesMax limits the calls of a source that are remembered. The others count as one that cannot be foreseen.
const sitesMax = 64

// Inspect returns the plan that follows from a Lua source.
func Inspect(source string) *Plan {
	var p Plan
	ts := tokenize(source)
	callers := map[string]bool{"call": true, "pcall": true}
	for i, t := range ts {
		if t.quoted {
			p.named = p.named || IsNodeCommand([]byte(t.text)) || IsPublish([]byte(t.text))
			continue
		}
		if !callers[t.text] || t.text == "pcall" && !ts.is(i-1, ".") { // The latter is Lua's own.
			continue
		}
		before := i - 1
		if ts.is(before, ".") {
			before -= 2
		}
		switch {
		case ts.is(before, "function"), ts.is(i+1, "="):
		case ts.is(i+1, "("), ts.is(i+1, ",") && ts.is(before, "("): // The second form is pcall(redis.call, ...).
			p.add(ts.site(i+2, before))
		case i+1 < len(ts) && ts[i+1].quoted:
			p.add(site{args: template{{{text: ts[i+1].text}}}, used: true})
		case ts.is(before, "=") && before > 0 && !ts.is(before-2, ",") && !ts.is(i+1, ","):
			callers[ts[before-1].text] = true
		default: // The function goes where it cannot be followed.
			p.add(site{open: true, used: true})
		}
	}
	if len(p.sites) == 0 {
		return nil
	}
	return &p
}

// add keeps a site unless it is known to be no question.
func (p *Plan) add(s site) {
	if len(s.args) > 0 && !slices.ContainsFunc(s.args[0], func(p piece) bool { return p.key+p.arg > 0 }) &&
		!s.asks(s.args.fill(input{})) {
		return
	}
	switch {
	case len(p.sites) < sitesMax:
		p.sites = append(p.sites, s)
	case len(p.sites) == sitesMax:
		p.sites = append(p.sites, site{open: true, used: true})
	}
}

// token is a name, a number, an operator, or the content of a string.
type token struct {
	text   string
	quoted bool
}

type tokens []token

func (ts tokens) is(i int, text string) bool {
	return i >= 0 && i < len(ts) && !ts[i].quoted && ts[i].text == text
}

// beforeValue are the tokens after which a call is an expression rather than a statement.
var beforeValue = strings.Fields("= return ( , { [ if elseif while until in not and or .. + - * / % ^ < > #")

// site reads the arguments of a call from index i on. before is the token that precedes the call.
func (ts tokens) site(i, before int) site {
	s := site{used: slices.ContainsFunc(beforeValue, func(text string) bool { return ts.is(before, text) })}
	for arg := []piece(nil); ; i++ {
		p, next, ok := ts.piece(i)
		arg, i = append(arg, p), next
		switch {
		case ok && ts.is(i, ".."):
		case ok && ts.is(i, ","):
			s.args, arg = append(s.args, arg), nil
		case ok && ts.is(i, ")"):
			s.args = append(s.args, arg)
			return s
		default:
			s.open = true
			return s
		}
	}
}

// piece reads a string, an integer, or an element of KEYS or ARGV, which functions tend to call keys and args.
func (ts tokens) piece(i int) (p piece, next int, ok bool) {
	if i >= len(ts) {
		return p, i, false
	}
	if _, err := strconv.Atoi(ts[i].text); ts[i].quoted || err == nil {
		return piece{text: strings.Clone(ts[i].text)}, i + 1, true
	}
	if !ts.is(i+1, "[") || !ts.is(i+3, "]") {
		return p, i, false
	}
	n, _ := strconv.Atoi(ts[i+2].text)
	switch strings.ToLower(ts[i].text) {
	case "keys":
		p.key = n
	case "argv", "args":
		p.arg = n
	}
	return p, i + 4, p.key+p.arg > 0
}

// tokenize splits a source that compiles. It leaves the escapes in strings as they are.
func tokenize(s string) (ts tokens) {
	for len(s) > 0 {
		rest, comment := strings.CutPrefix(s, "--")
		text, after, long := cutLongString(rest)
		switch c := s[0]; {
		case long:
			s = after
			if !comment {
				ts = append(ts, token{text, true})
			}
		case comment, strings.HasPrefix(s, "#!"):
			_, s, _ = strings.Cut(s, "\n")
		case c <= ' ':
			s = s[1:]
		case c == '"' || c == '\'':
			end := 1
			for ; end < len(s) && s[end] != c; end++ {
				if s[end] == '\\' {
					end++
				}
			}
			ts, s = append(ts, token{s[1:min(end, len(s))], true}), s[min(end+1, len(s)):]
		default:
			n := wordLength(s)
			ts, s = append(ts, token{text: s[:n]}), s[n:]
		}
	}
	return ts
}

// cutLongString reads a string in long brackets, such as [[text]] or [=[text]=].
func cutLongString(s string) (text, rest string, ok bool) {
	if s, ok = strings.CutPrefix(s, "["); !ok {
		return "", "", false
	}
	body := strings.TrimLeft(s, "=")
	if !strings.HasPrefix(body, "[") {
		return "", "", false
	}
	text, rest, _ = strings.Cut(body[1:], "]"+s[:len(s)-len(body)]+"]")
	return text, rest, true
}

// wordLength returns the length of the name, number or operator that s begins with.
func wordLength(s string) (n int) {
	if strings.HasPrefix(s, "..") {
		return 2
	}
	for n < len(s) && (s[n] == '_' || '0' <= s[n] && s[n] <= '9' || 'a' <= s[n]|0x20 && s[n]|0x20 <= 'z') {
		n++
	}
	return max(n, 1)
}
