package audit

import (
	"bytes"
	"crypto/sha1" // Redis names scripts by it.
	"encoding/hex"
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
)

// An argument is hidden unless a rule knows it to be harmless. A list of the places where secrets belong would not do,
// because a mistyped command has them elsewhere.

const (
	hidden = "(redacted)"
	// A line shows at most wordsMax arguments, and wordBytesMax bytes of each.
	wordsMax     = 16
	wordBytesMax = 128
)

// shower returns a word for each argument, or fewer. applied says that the node has understood the arguments.
type shower func(args [][]byte, applied bool) []string

// each returns a shower that shows the arguments which keep accepts.
func each(keep func(i int, arg []byte) bool) shower {
	return func(args [][]byte, _ bool) []string {
		words := make([]string, min(len(args), wordsMax+1)) // One more shows that the list was cut.
		for i := range words {
			words[i] = hidden
			if keep(i, args[i]) {
				words[i] = word(args[i])
			}
		}
		return words
	}
}

var nothing = each(func(int, []byte) bool { return false })

// keywords shows the given words and integers, for commands that take no secret.
func keywords(words ...string) shower {
	return each(func(_ int, arg []byte) bool { return isAny(arg, words) || isInteger(arg) })
}

// named shows the name of an index or a feed, and the given words.
func named(words ...string) shower {
	return each(func(i int, arg []byte) bool { return i == 0 || isAny(arg, words) })
}

var (
	identifierSyntax = regexp.MustCompile(`^[\w.:\[\]-]{1,128}$`)
	librarySyntax    = regexp.MustCompile(`^#!\w+ +name=(\w+)`)
)

// identifiers shows ids, addresses and the like. A URL with a password or a piece of Lua does not pass for one.
var identifiers = each(func(_ int, arg []byte) bool { return identifierSyntax.Match(arg) })

// server shows a host that is followed by a port, and the given words unless credentials come before them.
func server(words ...string) shower {
	return func(args [][]byte, applied bool) []string {
		hasAddress := len(args) >= 2 && identifierSyntax.Match(args[0]) && isInteger(args[1])
		credentials := false
		return each(func(i int, arg []byte) bool {
			credentials = credentials || isAny(arg, []string{"auth", "auth2"})
			if credentials {
				return false
			}
			return (i < 2 && hasAddress) || isAny(arg, words)
		})(args, applied)
	}
}

// subcommand shows the first argument if the node has understood it.
func subcommand(args [][]byte, applied bool) []string {
	return each(func(i int, _ []byte) bool { return applied && i == 0 })(args, applied)
}

// library shows the name of a library in place of its code.
func library(args [][]byte, applied bool) []string {
	words := each(func(_ int, arg []byte) bool { return command.IsWord(arg, "replace") })(args, applied)
	for i := range words {
		if m := librarySyntax.FindSubmatch(args[i][:min(len(args[i]), wordBytesMax)]); m != nil {
			words[i] = string(m[1])
		}
	}
	return words
}

// mayHavePassword reports whether a word has a sign that begins a password or a hash in ACL rules. It may be anywhere
// in the word, because a space may be missing or quoted.
func mayHavePassword(arg []byte) bool { return bytes.ContainsAny(arg, "><#!") }

func userName(arg []byte) string {
	if mayHavePassword(arg) || bytes.ContainsRune(arg, ' ') {
		return hidden
	}
	return word(arg)
}

func userNames(args [][]byte, _ bool) []string {
	var words []string
	for _, arg := range args[:min(len(args), wordsMax+1)] {
		words = append(words, userName(arg))
	}
	return words
}

// userRules shows the rules of ACL SETUSER only once they are applied. A refused one may be a bare password.
func userRules(args [][]byte, applied bool) []string {
	words := each(func(_ int, arg []byte) bool { return applied && !mayHavePassword(arg) })(args, applied)
	if len(args) > 0 {
		words[0] = userName(args[0])
	}
	return words
}

// settings shows the names of known settings. It shows a value once it is applied, unless the setting takes free text.
// The settings that a cluster keeps have no secret among them.
func settings(args [][]byte, applied bool) []string {
	var setting *config.Setting
	return each(func(i int, arg []byte) (known bool) {
		if i%2 == 0 {
			setting, known = config.Lookup(word(arg))
			return known || command.IsWord(arg, config.ClusterPasswordName)
		}
		if !applied || setting == nil || setting.Sensitive {
			return false
		}
		isText := slices.Contains([]config.Kind{config.Text, config.Words, config.Special}, setting.Kind)
		return !isText || config.IsKeepable(setting.Name)
	})(args, applied)
}

// requestBytesMax is the size up to which a request in JSON is decoded.
const requestBytesMax = 64 << 10

// fields shows some fields of a request in JSON, as name=value.
func fields(names ...string) shower {
	return func(args [][]byte, applied bool) []string {
		var request map[string]any
		if len(args) != 1 || len(args[0]) > requestBytesMax || json.Unmarshal(args[0], &request) != nil {
			return nothing(args, applied)
		}
		var words []string
		for _, name := range names {
			if value, _ := request[name].(string); value != "" {
				words = append(words, word([]byte(name+"="+value)))
			}
		}
		return words
	}
}

// scriptName returns the SHA-1 of a script, or the name of a function.
func scriptName(spec *command.Spec, args [][]byte) string {
	if spec.Name == "eval" || spec.Name == "eval_ro" {
		sum := sha1.Sum(args[1])
		return hex.EncodeToString(sum[:])
	}
	return identifiers(args[1:2], true)[0]
}

func isAny(arg []byte, words []string) bool {
	return slices.ContainsFunc(words, func(w string) bool { return command.IsWord(arg, w) })
}

func isInteger(arg []byte) bool {
	_, ok := command.ParseInt(arg)
	return ok
}

// word returns a user's text, cut to the limit.
func word(arg []byte) string {
	if len(arg) > wordBytesMax {
		return string(arg[:wordBytesMax]) + "..."
	}
	return string(arg)
}

// plain cuts a user's text, and quotes it if it has a space, a quote or a character that is not printed. The log's
// format does not suffice, because a reader that decodes JSON would pass control characters on to a terminal.
func plain(text string) string {
	text = word([]byte(text))
	if quoted := strconv.Quote(text); len(quoted) != len(text)+2 || strings.Contains(text, " ") {
		return quoted
	}
	return text
}

// join returns the field args. It merges hidden words that follow each other.
func join(words []string) string {
	var shown []string
	for i, w := range words {
		switch {
		case w == hidden && i > 0 && words[i-1] == hidden:
		case i == wordsMax:
			shown = append(shown, "...")
		case w == "":
			shown = append(shown, `""`)
		default:
			shown = append(shown, plain(w))
		}
	}
	return strings.Join(shown, " ")
}
