package jsonval

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func mustParse(t testing.TB, text string) Value {
	t.Helper()
	v, err := Parse(text)
	testenv.Must(t, err)
	return v
}

// texts has inputs, and what they are printed as or fail with.
var texts = map[string]string{
	` [ 1 , -1, 127, 128, 1.0, 1e0, -0, 0.1 ] `:        `[1,-1,127,128,1.0,1.0,-0.0,0.1]`,
	`[1e15,1e16,1.5e300,0.00001,0.000001,5e-324]`:      `[1000000000000000.0,1e16,1.5e300,0.00001,1e-6,5e-324]`,
	`[-9223372036854775808,-9223372036854775809]`:      `[-9223372036854775808,-9.223372036854776e18]`,
	`[18446744073709551615,18446744073709551616]`:      `[18446744073709551615,1.8446744073709552e19]`,
	`"\u0041\ud83d\ude00\"\\\/\b\f\n\r\t\u001f\u007f"`: "\"A😀" + `\"\\/\b\f\n\r\t\u001f` + "\x7f\"",
	`{"b":1,"":{},"b":[]}`:                             `{"b":[],"":{}}`,
	``:                                                 "EOF while parsing a value at line 1 column 0",
	"[1,\n 2 3]":                                       "expected `,` or `]` at line 2 column 4",
	`{1:2}`:                                            "key must be a string at line 1 column 2",
	`{"a" 1}`:                                          "expected `:` at line 1 column 6",
	`{"a":1`:                                           "EOF while parsing an object at line 1 column 6",
	`01`:                                               "invalid number at line 1 column 2",
	`1.e1`:                                             "invalid number at line 1 column 3",
	`NaN`:                                              "expected value at line 1 column 1",
	`nul1`:                                             "expected ident at line 1 column 4",
	`1 1`:                                              "trailing characters at line 1 column 3",
	`"\x"`:                                             "invalid escape at line 1 column 3",
	`"\ud800"`:                                         "lone leading surrogate in hex escape at line 1 column 8",

	"\"\n\"": `control character (\u0000-\u001F) found while parsing a string at line 2 column 0`,
}

func TestTexts(t *testing.T) {
	for text, want := range texts {
		v, err := Parse(text)
		got := v.String()
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
}

// checkCanonical checks that a value shows nothing of its history, and can be found by each rank and name.
func checkCanonical(t testing.TB, v Value) {
	t.Helper()
	text := v.String()
	fresh := mustParse(t, text)
	if fresh.String() != text || !Equal(v, fresh) || len(text) > 6*v.Size() ||
		fresh.Size() != v.Size() || fresh.Memory() != v.Memory() || fresh.Small() != v.Small() {
		t.Fatalf("%.200s has size %d and memory %d, but %d and %d once parsed",
			text, v.Size(), v.Memory(), fresh.Size(), fresh.Memory())
	}
	rank := 0
	for name, child := range v.All() {
		if n, c := v.At(rank); n != name || c != child {
			t.Fatalf("rank %d has %q, want %q", rank, n, name)
		}
		if c, r := v.Member(name); v.Kind() == Object && (c != child || r != rank) {
			t.Fatalf("%q has rank %d, want %d", name, r, rank)
		}
		rank++
	}
}

func FuzzParse(f *testing.F) {
	for text := range texts {
		f.Add(text)
	}
	f.Add(`{"a":[` + strings.Repeat(`{"x":1.5},`, 300) + `"` + strings.Repeat("y", 1000) + `"],"a":0}`)
	f.Fuzz(func(t *testing.T, text string) {
		v, depth, err := ParseWithDepth(text)
		var want, got any
		errWant := json.Unmarshal([]byte(text), &want)
		if err != nil {
			lenient := strings.Contains(err.Error(), "surrogate") || strings.Contains(err.Error(), "recursion")
			if errWant == nil && !lenient {
				t.Fatalf("%q is refused: %v", text, err)
			}
			return
		}
		checkCanonical(t, v)
		testenv.Must(t, json.Unmarshal(v.AppendText(nil), &got))
		if errWant != nil || utf8.ValidString(text) && !reflect.DeepEqual(got, want) || depth < v.Depth() {
			t.Fatalf("%q is read as %s of depth %d: %v", text, v, depth, errWant)
		}
	})
}

// Containers grow to three levels of nodes and shrink to nothing, and old versions stay as they were.
func TestEditsAgainstASlice(t *testing.T) {
	for _, v := range []Value{EmptyArray, EmptyObject} {
		rng, keyed := rand.New(rand.NewPCG(1, 2)), v.Kind() == Object
		var model []Member
		serial := 0
		fresh := func(n int) (add []Member) {
			for range n {
				m := Member{Value: NewString(strings.Repeat("x", []int{0, 9, 70, 300, 1000}[rng.IntN(5)]))}
				serial++
				if keyed {
					m.Name = fmt.Sprint(serial*7919%100_003, "k")
				}
				add = append(add, m)
			}
			return add
		}
		const rounds = 1200
		for round := range rounds {
			old, oldLen, grows := v, len(model), round < rounds/2
			at := rng.IntN(len(model) + 1)
			switch op := rng.IntN(4); {
			case op == 0 && at < len(model):
				model[at].Value = fresh(1)[0].Value
				v = v.With(Change{at, model[at].Value})
			case op == 1 && !keyed:
				to, add := min(len(model), at+rng.IntN(10+round/8)), fresh(rng.IntN(30))
				v, model = v.Splice(at, to, add...), slices.Replace(model, at, to, add...)
			case grows:
				add := fresh(rng.IntN(2 + round/20))
				v, model = v.Edit(nil, add), append(model, add...)
			default:
				var gone []Change
				for rank := at; rank < len(model) && len(gone) < 20; rank++ {
					gone = append(gone, Change{Rank: rank})
				}
				v, model = v.Edit(gone, nil), slices.Delete(model, at, at+len(gone))
			}
			if v.Len() != len(model) || old.Len() != oldLen {
				t.Fatalf("round %d: %d children, want %d", round, v.Len(), len(model))
			}
			if round%50 == 0 || len(model) < 20 {
				checkCanonical(t, v)
				if v.String() != emptyOf(keyed).rebuilt(nil, model).String() {
					t.Fatalf("round %d: the children differ", round)
				}
			}
		}
	}
}

func emptyOf(keyed bool) Value {
	if keyed {
		return EmptyObject
	}
	return EmptyArray
}

func (t *tree) leaves() (n int) {
	for _, k := range t.kids {
		n += k.leaves()
	}
	return max(n, 1)
}

func TestRemovalsLeaveFewNodes(t *testing.T) {
	v := mustParse(t, "["+strings.Repeat("1.5,", 20_000)+"0]")
	for rank := 0; rank+100 < v.Len(); rank++ {
		v = v.Splice(rank, rank+99)
	}
	if n := v.big.items.leaves(); n > 16 {
		t.Errorf("%d elements have %d leaves", v.Len(), n)
	}
}

// These are the examples of RFC 7386.
func TestMerge(t *testing.T) {
	for _, c := range [][3]string{
		{`{"a":"b","b":"c"}`, `{"a":null}`, `{"b":"c"}`},
		{`{"a":{"b":"c"}}`, `{"a":{"b":"d","c":null}}`, `{"a":{"b":"d"}}`},
		{`{"a":[{"b":"c"}]}`, `{"a":[1]}`, `{"a":[1]}`},
		{`{"a":"foo"}`, `null`, `null`},
		{`{"e":null}`, `{"a":1}`, `{"e":null,"a":1}`},
		{`[1,2]`, `{"a":"b","c":null}`, `{"a":"b"}`},
		{`{}`, `{"a":{"bb":{"ccc":null}}}`, `{"a":{"bb":{}}}`},
	} {
		if got := Merge(mustParse(t, c[0]), mustParse(t, c[1])).String(); got != c[2] {
			t.Errorf("%s with %s: %s", c[0], c[1], got)
		}
	}
}

// cbors has items of RFC 8949 and RFC 8746, and their text. It is empty if they must be refused.
var cbors = map[string]string{
	"\xa2\x61a\x01\x61b\x83\xf4\xf5\xf6":               `{"a":1,"b":[false,true,null]}`,
	"\x1b\xff\xff\xff\xff\xff\xff\xff\xff":             "18446744073709551615",
	"\x39\x03\xe7":                                     "-1000",
	"\x83\xf9\x3c\x00\xf9\x00\x01\xfa\x47\xc3\x50\x00": "[1.0,5.960464477539063e-8,100000.0]",
	"\xfb\x3f\xf1\x99\x99\x99\x99\x99\x9a":             "1.1",
	"\xd8\x48\x42\xff\x01":                             "[-1,1]",
	"\xd8\x4d\x44\x00\x80\x01\x01":                     "[-32768,257]",
	"\xd8\x54\x44\xcd\x34\x00\x78":                     "[0.3,32768.0]",
	"\xd8\x55\x44\xcd\xcc\xcc\xbd":                     "[-0.1]",
	"\xda\x00\x01\x00\x00\x42\x9a\x3e":                 "[0.3]",
	"\xf9\x7c\x00":                                     "",
	"\xd8\x55\x43\x00\x00\x00":                         "",
	"\xd8\x51\x44\x00\x00\x00\x00":                     "",
	"\xa1\x01\x01":                                     "",
	"\x9b\xff\xff\xff\xff\xff\xff\xff\xff":             "",
	"\x9f\xff":                                         "",
	"\x01\x01":                                         "",
	strings.Repeat("\x81", DepthMax+1) + "\x00":        "",
}

func TestCBOR(t *testing.T) {
	for data, want := range cbors {
		if v, err := ParseCBOR([]byte(data), nil); (err != nil) != (want == "") || err == nil && v.String() != want {
			t.Errorf("% x: %s, %v; want %s", data, v, err, want)
		}
	}
}

func FuzzCBOR(f *testing.F) {
	for data := range cbors {
		f.Add([]byte(data))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if v, err := ParseCBOR(data, nil); err == nil {
			checkCanonical(t, v)
		}
	})
}

func TestPlainBytesFindsTheFirstEscape(t *testing.T) {
	for _, filler := range []string{"a", " ", "!", "#", "]", "\x80", "\xa2", "\xff"} {
		for c := range 256 {
			for at := range 18 {
				s, want := strings.Repeat(filler, at)+string([]byte{byte(c)})+strings.Repeat(filler, 17-at), 18
				if needsEscape[c] {
					want = at
				}
				if got := plainBytes(s); got != want {
					t.Fatalf("%q: %d, want %d", s, got, want)
				}
			}
		}
	}
}

// Replacing a value has a short way, which must give what a splice gives and leave the old version alone.
func TestReplacedValuesAreFoundByName(t *testing.T) {
	rng, name := rand.New(rand.NewPCG(3, 4)), func(i int) string { return fmt.Sprint([]string{"", "a common prefix "}[i%2], i) }
	value := func() Value { return NewString(strings.Repeat("x", []int{0, 60, 61, 100, 1000, 1001}[rng.IntN(6)])) }
	var model []Member
	for i := range 600 {
		model = append(model, Member{name(i), value()})
	}
	v := EmptyObject.Edit(nil, model)
	first, firstText := v, v.String()
	for range 2000 {
		i := rng.IntN(len(model))
		if got, rank := v.Member(name(i)); rank != i || !Equal(got, model[i].Value) {
			t.Fatalf("%s has rank %d and %d bytes", name(i), rank, got.Size())
		}
		model[i].Value = value()
		v = v.With(Change{i, model[i].Value})
	}
	checkCanonical(t, v)
	if v.String() != EmptyObject.Edit(nil, model).String() || first.String() != firstText {
		t.Error("the members differ")
	}
}
