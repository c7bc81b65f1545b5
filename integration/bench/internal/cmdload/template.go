package cmdload

import (
	"crypto/sha1"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// roundTrip is the commands that are sent together.
type roundTrip []template

// template stands for one command, or for N of them if its text begins with "N:". So "2: HSET h{i} 2*f{j},{v3}" is
// "HSET h0 f0 abc f1 abc" and then "HSET h1 f0 abc f1 abc". Its words may hold these:
//
//	N*a,b   the words a and b, N times
//	{i}     the number of the command's repetition, from 0
//	{j}     the number of the words' repetition, from 0
//	{rN}    a random number below N
//	{kN}    the same, but drawn once for a whole operation
//	{n}     a number that is higher each time, across all connections
//	{c}     the number of the connection
//	{vN}    N letters
//	{fN}    N random floats of 32 bits, in binary
//	^       a blank
//	%name   the source of a library
//	@name   the digest of a script
//	$ids    a word for each stream ID in the replies of the last round trip
type template struct {
	times  int
	groups []group
}

// group is words that are repeated together. It has none if it stands for $ids.
type group struct {
	times int
	words [][]part
}

// part is a piece of a word: a placeholder with its letter and its N, or text if the letter is 0.
type part struct {
	letter byte
	n      int
	text   string
}

const idsWord = "$ids"

var (
	repeatedCommand = regexp.MustCompile(`^(\d+): (.+)`)
	repeatedWords   = regexp.MustCompile(`^(\d+)\*(.+)`)
	firstPart       = regexp.MustCompile(`^(?:[^{]+|\{[ijnc]\}|\{[rkvf]([1-9]\d*)\})`)
)

func parseRoundTrips(text string) (trips []roundTrip, err error) {
	if text == "" {
		return nil, nil
	}
	for tripText := range strings.SplitSeq(text, " / ") {
		var trip roundTrip
		for commandText := range strings.SplitSeq(tripText, " ; ") {
			t, err := parseTemplate(commandText)
			if err != nil {
				return nil, err
			}
			trip = append(trip, t)
		}
		trips = append(trips, trip)
	}
	return trips, nil
}

func parseTemplate(text string) (t template, err error) {
	t.times, text = cutCount(repeatedCommand, text)
	for groupText := range strings.FieldsSeq(text) {
		g, err := parseGroup(groupText)
		if err != nil {
			return t, err
		}
		t.groups = append(t.groups, g)
	}
	return t, nil
}

func parseGroup(text string) (g group, err error) {
	if text == idsWord {
		return g, nil
	}
	if source, ok := libraries[text]; ok {
		return group{times: 1, words: [][]part{{{text: source}}}}, nil
	}
	if source, ok := scripts[text]; ok {
		text = fmt.Sprintf("%x", sha1.Sum([]byte(source)))
	}
	g.times, text = cutCount(repeatedWords, text)
	for wordText := range strings.SplitSeq(text, ",") {
		word, err := parseWord(wordText)
		if err != nil {
			return g, err
		}
		g.words = append(g.words, word)
	}
	return g, nil
}

// cutCount splits the number of repetitions from the start of text. It is 1 if text has none.
func cutCount(form *regexp.Regexp, text string) (times int, rest string) {
	match := form.FindStringSubmatch(text)
	if match == nil {
		return 1, text
	}
	times, _ = strconv.Atoi(match[1]) // These are digits.
	return times, match[2]
}

func parseWord(text string) (word []part, err error) {
	for text != "" {
		match := firstPart.FindStringSubmatch(text)
		if match == nil {
			return nil, fmt.Errorf("unknown placeholder at %q", text)
		}
		n, _ := strconv.Atoi(match[1]) // A part without an N needs none.
		switch {
		case text[0] != '{':
			word = append(word, part{text: strings.ReplaceAll(match[0], "^", " ")})
		case text[1] == 'v':
			word = append(word, part{text: letters(n)})
		default:
			word = append(word, part{letter: text[1], n: n})
		}
		text = text[len(match[0]):]
	}
	return word, nil
}

func letters(n int) string {
	const alphabet = "abcdefghijklmnopqrstuvwxyz"
	return strings.Repeat(alphabet, n/len(alphabet)+1)[:n]
}

// encoder turns the templates of one connection into requests.
type encoder struct {
	number  int           // of the connection, for {c}
	counter *atomic.Int64 // for {n}
	ids     [][]byte      // for $ids

	// request holds the encoded commands, and commands is their number.
	request  []byte
	commands int
	// args and text are scratch space for the words of one command.
	args [][]byte
	text []byte
}

// position is where a word stands: in the operation that has drawn key, and in the repetitions i and j.
type position struct{ key, i, j int }

// add appends the commands of a round trip to the request.
func (e *encoder) add(trip roundTrip, key int) {
	for _, t := range trip {
		for i := range t.times {
			e.args, e.text = e.args[:0], e.text[:0]
			for _, g := range t.groups {
				e.addGroup(g, position{key: key, i: i})
			}
			e.request = respclient.AppendCommand(e.request, e.args...)
			e.commands++
		}
	}
}

func (e *encoder) addGroup(g group, at position) {
	if g.words == nil {
		e.args = append(e.args, e.ids...)
	}
	for at.j = range g.times {
		for _, word := range g.words {
			start := len(e.text)
			for _, p := range word {
				e.addPart(p, at)
			}
			e.args = append(e.args, e.text[start:])
		}
	}
}

func (e *encoder) addPart(p part, at position) {
	var number int
	switch p.letter {
	case 'i':
		number = at.i
	case 'j':
		number = at.j
	case 'r':
		number = rand.IntN(p.n)
	case 'k':
		number = at.key % p.n
	case 'n':
		number = int(e.counter.Add(1))
	case 'c':
		number = e.number
	case 'f':
		for range p.n {
			e.text = binary.LittleEndian.AppendUint32(e.text, math.Float32bits(rand.Float32()))
		}
		return
	default:
		e.text = append(e.text, p.text...)
		return
	}
	e.text = strconv.AppendInt(e.text, int64(number), 10)
}
