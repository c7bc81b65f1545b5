package adminhttp

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Limits of the tree of a JSON value.
const (
	treeChildrenMax = 100
	treeDepthMax    = 32
	// treeNodesMax does not apply to the root's own children, so that one large member cannot hide the others.
	treeNodesMax = 5000
)

// tree is a JSON value in the form that the page folds. The page does not parse the text itself, because JavaScript
// would round large numbers and reorder members whose names are numbers.
type tree struct {
	// Name is the member's name in quotes, or the element's index. The root has none.
	Name string `json:"name,omitempty"`
	// Text is a scalar, or "{}" or "[]" for a container.
	Text string `json:"text"`
	// Length counts all children of a container. Children has the first of them.
	Length   int    `json:"length,omitempty"`
	Children []tree `json:"children,omitempty"`
}

// beginsContainer reports whether text may be the beginning of a JSON object or array.
func beginsContainer(text string) bool {
	text = strings.TrimLeft(text, " \t\r\n")
	return text != "" && (text[0] == '{' || text[0] == '[')
}

// treeOf returns nil unless text is a JSON object or array.
func treeOf(text string) *tree {
	if !beginsContainer(text) || !utf8.ValidString(text) || !json.Valid([]byte(text)) {
		return nil
	}
	p := treeParser{in: json.NewDecoder(strings.NewReader(text))}
	p.in.UseNumber()
	root := p.value(0)
	return &root
}

// treeParser reads valid JSON, so its decoder does not fail.
type treeParser struct {
	in    *json.Decoder
	nodes int
}

func (p *treeParser) value(depth int) tree {
	p.nodes++
	switch token, _ := p.in.Token(); token := token.(type) {
	case json.Delim:
		return p.container(token == '{', depth)
	case string:
		return tree{Text: quoteClipped(token)}
	case nil:
		return tree{Text: "null"}
	default:
		return tree{Text: clip(fmt.Sprint(token), cellBytesMax)}
	}
}

func (p *treeParser) container(object bool, depth int) tree {
	t := tree{Text: "[]"}
	if object {
		t.Text = "{}"
	}
	for ; p.in.More(); t.Length++ {
		name := strconv.Itoa(t.Length)
		if object {
			token, _ := p.in.Token()
			name = quoteClipped(fmt.Sprint(token))
		}
		if t.Length >= treeChildrenMax || depth >= treeDepthMax || depth > 0 && p.nodes >= treeNodesMax {
			_ = p.in.Decode(new(json.RawMessage))
			continue
		}
		child := p.value(depth + 1)
		child.Name = name
		t.Children = append(t.Children, child)
	}
	_, _ = p.in.Token() // This is the closing bracket.
	return t
}

// quoteClipped quotes the beginning of s, with escapes for what is invisible or would reorder the text around it.
func quoteClipped(s string) string {
	if len(s) <= cellBytesMax {
		return strconv.Quote(s)
	}
	return strconv.Quote(strings.ToValidUTF8(s[:cellBytesMax], "")) + "…"
}
