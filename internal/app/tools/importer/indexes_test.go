package importer

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// nested makes a reply of words, in which [ and ] enclose arrays and _ is the empty string.
func nested(words *[]string) respclient.Value {
	v := respclient.Value{Kind: respclient.Array}
	for len(*words) > 0 {
		word := (*words)[0]
		*words = (*words)[1:]
		switch word {
		case "]":
			return v
		case "[":
			v.Elems = append(v.Elems, nested(words))
		case "_":
			v.Elems = append(v.Elems, respclient.Value{Kind: respclient.Bulk})
		default:
			v.Elems = append(v.Elems, respclient.Value{Kind: respclient.Bulk, Str: word})
		}
	}
	return v
}

func TestCreateCommandFromInfo(t *testing.T) {
	info := strings.Fields(`index_name i index_options [ NOHL ]
		index_definition [ key_type JSON prefixes [ a: b: ] default_score 1 payload_field __payload ]
		attributes [ [ identifier $.t attribute t type TEXT WEIGHT 2 SORTABLE NOSTEM ]
			[ identifier $.g attribute g type TAG SEPARATOR _ CASESENSITIVE ]
			[ identifier $.v attribute v type VECTOR algorithm HNSW data_type FLOAT32 dim 4 distance_metric L2 M 8
				ef_construction 99 INDEXMISSING ] ]
		stopwords_list [ ]`)
	want := "FT.CREATE i ON JSON PREFIX 2 a: b: SCORE 1 STOPWORDS 0 NOHL " +
		"SCHEMA $.t AS t TEXT WEIGHT 2 SORTABLE NOSTEM $.g AS g TAG CASESENSITIVE " +
		"$.v AS v VECTOR HNSW 10 TYPE FLOAT32 DIM 4 DISTANCE_METRIC L2 M 8 EF_CONSTRUCTION 99 INDEXMISSING"
	if got := strings.Join(createCommand("i", nested(&info)), " "); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestRehearsalFindsWhatTheClusterRefuses(t *testing.T) {
	for _, c := range []struct {
		words   []string
		refused bool
	}{
		{[]string{"FT._CREATEIFNX", "i", "SCHEMA", "f", "TAG"}, false},
		{[]string{"FT._CREATEIFNX", "i", "SCHEMA", "f", "NOSUCHTYPE"}, true},
		{[]string{"FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() end)"}, false},
		{[]string{"FUNCTION", "LOAD", "#!js name=l\n"}, true},
	} {
		if err := rehearse(argsOf(c.words...)); (err != nil) != c.refused {
			t.Errorf("%q: %v", c.words, err)
		}
	}
}
