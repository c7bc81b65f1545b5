package adminhttp

import (
	"fmt"
	"strings"
	"testing"
)

func TestTree(t *testing.T) {
	for text, want := range map[string]string{
		` {"2":9007199254740993,"1":[2.0,null,true],"":{}}`: `&{ {} 3 [{"2" 9007199254740993 0 []} ` +
			`{"1" [] 3 [{0 2.0 0 []} {1 null 0 []} {2 true 0 []}]} {"" {} 0 []}]}`,
		"[\"ü\u202e\\n\"]": `&{ [] 1 [{0 "ü\u202e\n" 0 []}]}`,
		`[1] x`:            "<nil>", `{"a":`: "<nil>", `12`: "<nil>", "[\"\xff\"]": "<nil>", "": "<nil>",
	} {
		if got := fmt.Sprint(treeOf(text)); got != want {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
}

func (t *tree) measure() (nodes, depth int) {
	for _, c := range t.Children {
		n, d := c.measure()
		nodes, depth = nodes+n, max(depth, d+1)
	}
	return nodes + 1, depth
}

func TestTreeIsBounded(t *testing.T) {
	row := "[" + strings.Repeat("0,", 149) + "0]"
	wide := treeOf("[[" + strings.Repeat(row+",", 149) + row + `],"` + strings.Repeat("€", 1000) + `"]`)
	if nodes, _ := wide.measure(); nodes > treeNodesMax+1 || wide.Children[0].Length != 150 {
		t.Errorf("%d nodes, and a length of %d", nodes, wide.Children[0].Length)
	}
	if first := wide.Children[0].Children[0]; len(first.Children) != treeChildrenMax {
		t.Errorf("%d children", len(first.Children))
	}
	if last := wide.Children[1].Text; len(last) > 2*cellBytesMax || !strings.HasSuffix(last, `€"…`) {
		t.Errorf("the last member of the root is %s", last)
	}
	if _, depth := treeOf(strings.Repeat("[", 500) + strings.Repeat("]", 500)).measure(); depth != treeDepthMax {
		t.Errorf("a depth of %d", depth)
	}
}
