package jsonpath

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/internal/types/jsondoc/jsonval"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const shop = `{"n":[0,1,2,3,4],"max":10,"pattern":"^b","$a":"$","a.'\"\\":"odd","é-1":"é","items":[
	{"id":1,"price":8.5,"name":"Apple","tags":["x","y"],"sold":false},
	{"id":2,"price":10,"name":"banana","tags":[],"note":null},
	{"id":3,"price":12,"name":"Cherry","tags":["x","y"],"part":{"id":4}}]}`

// paths has the matches of each path in shop, or ! if it is malformed.
var paths = map[string]string{
	"$.max": "10", ".max": "10", "max": "10", `["max"]`: "10", "$.['max']": "10", "$.n [0]": "0",
	"$a": `"$"`, "$.$a": `"$"`, "$.é-1": `"é"`, `$['a.\'"\\']`: `"odd"`, "$" + Quote(`a.'"\`): `"odd"`,
	"$.none": "", "$.max.x": "", "$.max[0]": "", "$.n.x": "", "$[0]": "", "$.max.*": "",

	"$.n[-1]": "4", "$.n[5]": "", "$.n[-6]": "", "$.n[99999999999999999999]": "", "$.n[3, 0,3]": "3 0 3",
	"$.n[1:3]": "1 2", "$.n[:2]": "0 1", "$.n[-2:]": "3 4", "$.n[::2]": "0 2 4", "$.n[-9:9:3]": "0 3", "$.n[7:]": "",
	"$.n[3:1]": "", "$.n[*]": "0 1 2 3 4", "$.n.*": "0 1 2 3 4", `$.items[0]["id","sold"]`: "1 false",
	"$..id": "1 2 3 4", "..part..*": "4", "$..tags[0]": `"x" "x"`, "$.items..[1].id": "2",

	"$.items[?(@.price<10)].id":                         "1",
	"$.items[?(@.price == 10.0)].id":                    "2",
	"$.items[?@.price >= $.max].id":                     "2 3",
	"$.items[?(-1e1 < @.price)].id":                     "1 2 3",
	"$.items[?(@.name > 'B' && @.name <= 'Cherry')].id": "3",
	"$.items[?(@.id==1 || @.id==2 && @.id==3)].id":      "1",
	"$.items[?((@.id==1 || @.id==2) && @.id>1)].id":     "2",
	"$.items[?(@.sold)].id":                             "1",
	"$.items[?(!@.sold)].id":                            "2 3",
	"$.items[?(@.sold != true)].id":                     "1 2 3",
	"$.items[?(@.sold == false)].id":                    "1",
	"$.items[?(@.note == null)].id":                     "2",
	"$.items[?(@.id == '1')].id":                        "",
	"$.items[?(@.tags == $.items[0].tags)].id":          "1 3",
	"$.items[?(@.tags[*] == 'y')].id":                   "1 3",
	"$.items[?(@.tags[?(@ == 'x')])].id":                "1 3",
	`$.items[?(@.name =~ "(?i)^[ab]")].id`:              "1 2",
	"$.items[?(@.name =~ $.pattern)].id":                "2",
	"$.items[?(@.name =~ '[')].id":                      "",
	"$.n[?(@ > 2)]":                                     "3 4",
	"$.max[?(@ > 2)]":                                   "10",
	"$.items[2][?(@.id == 4)].id":                       "4",

	"": "!", "$.": "!", "$..": "!", "$...a": "!", "$[": "!", "$[]": "!", "$[-]": "!", "$['a": "!", `$['\n']`: "!",
	"$.n[::0]": "!", "$.n[0": "!", "$.a b": "!", "$[?()]": "!", "$[?(@.a ==)]": "!", "$[?(@.a = 1)]": "!", "a\x00": "!",
	"$.n.length()": "!", "$[?(@.a in [1])]": "!",
}

func TestPaths(t *testing.T) {
	root, err := jsonval.Parse(shop)
	testenv.Must(t, err)
	for text, want := range paths {
		p, err := Parse(text)
		var got []string
		if err != nil {
			got = []string{"!"}
		} else {
			values, err := p.Values(root)
			testenv.Must(t, err)
			for _, v := range values {
				got = append(got, v.String())
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: %s, %v; want %s", text, got, err, want)
		}
	}
}

func TestPatternSize(t *testing.T) {
	sizes := map[string]int{"abc": 3, "a{5}": 20, "a{2,}": 10, "(a{10}){1,20}": 2600, "a{9999}": 7000}
	for pattern, want := range sizes {
		if got := patternSize(pattern); got != want {
			t.Errorf("%s: %d, want %d", pattern, got, want)
		}
	}
}

// The ranks of each match must lead to it, because writes find it again by them.
func FuzzPath(f *testing.F) {
	for text := range paths {
		f.Add(text, shop)
	}
	f.Fuzz(func(t *testing.T, text, document string) {
		p, err := Parse(text)
		root, errRoot := jsonval.Parse(document)
		if err != nil || errRoot != nil {
			return
		}
		var s Search
		matches := 0
		_ = s.Run(p, root, func(match jsonval.Value) bool {
			v := root
			for _, rank := range s.Ranks {
				_, v = v.At(rank)
			}
			matches++
			if v != match || p.Definite() && matches > 1 {
				t.Fatalf("%s: match %d is %s, but its ranks lead to %s", text, matches, match, v)
			}
			return true
		})
	})
}
