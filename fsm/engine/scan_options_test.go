package engine

import (
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/text/glob"
)

// namesReply checks that it gets the numbers from 0 on, and measures them.
type namesReply struct {
	command.Reply
	announced, inOrder, bytes, expected int
}

func (r *namesReply) Array(n int)       { r.announced = n }
func (r *namesReply) ExpectBytes(n int) { r.expected = n }

func (r *namesReply) BulkString(s string) {
	if s == strconv.Itoa(r.inOrder) {
		r.inOrder++
	}
	r.bytes += len("$" + strconv.Itoa(len(s)) + "\r\n" + s + "\r\n")
}

func TestManyNamesAreSearchedTwiceInsteadOfListed(t *testing.T) {
	for names, want := range map[int]int{0: 1, listedNamesMax: 1, listedNamesMax + 1: 2} {
		r, searches := &namesReply{}, 0
		ReplyManyNames(r, func(found func(string)) {
			searches++
			for i := range names {
				found(strconv.Itoa(i))
			}
		})
		if r.announced != names || r.inOrder != names || searches != want || want == 2 && r.expected != r.bytes {
			t.Errorf("%d names: %d searches gave %+v", names, searches, *r)
		}
	}
}

func TestMatchesAgreesWithGlob(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	text := func() []byte {
		const letters = `aaabb**?[]^-\` + "\xc3"
		p := make([]byte, random.IntN(6))
		for i := range p {
			p[i] = letters[random.IntN(len(letters))]
		}
		return p
	}
	for range 200_000 {
		pattern, name := text(), string(text())
		o, _ := ParseScanOptions([][]byte{[]byte("match"), text(), []byte("match"), pattern}, true, "", command.Discard)
		if want := string(pattern) == "*" || glob.Match(pattern, name, false); o.Matches(name) != want {
			t.Fatalf("%+q matches %+q: want %t", pattern, name, want)
		}
	}
}
