package feedmirror

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// node is a JSON value that keeps the order of its members and the spelling of its numbers.
type node struct {
	token    json.Token // a scalar, or the delimiter that opens a container
	names    []string
	children []*node
}

func (n *node) isObject() bool { return n.token == json.Delim('{') }
func (n *node) isArray() bool  { return n.token == json.Delim('[') }

func (n *node) String() string {
	if n.isObject() || n.isArray() {
		return fmt.Sprintf("%v%q%v", n.token, n.names, n.children)
	}
	text, _ := json.Marshal(n.token) // It came from JSON.
	return string(text)
}

func parseDocument(text string) (*node, error) {
	if !json.Valid([]byte(text)) {
		return nil, fmt.Errorf("not JSON: %.200q", text)
	}
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	return readNode(d), nil
}

// readNode reads valid JSON.
func readNode(d *json.Decoder) *node {
	n := new(node)
	n.token, _ = d.Token()
	if !n.isObject() && !n.isArray() {
		return n
	}
	for d.More() {
		if n.isObject() {
			n.names = append(n.names, readNode(d).token.(string))
		}
		n.children = append(n.children, readNode(d))
	}
	_, _ = d.Token()
	return n
}

// patch applies a JSON Patch (RFC 6902).
func (n *node) patch(text string) error {
	var operations []struct {
		Op, Path string
		Value    json.RawMessage
	}
	err := unmarshal(text, &operations)
	for _, o := range operations {
		var operand *node
		if err == nil && o.Op != "remove" {
			operand, err = parseDocument(string(o.Value))
		}
		if err == nil && !n.operate(o.Op, strings.Split(o.Path, "/")[1:], operand) {
			err = fmt.Errorf("cannot %s %q", o.Op, o.Path)
		}
	}
	return err
}

var pointerEscapes = strings.NewReplacer("~1", "/", "~0", "~")

func (n *node) operate(op string, path []string, operand *node) (ok bool) {
	if len(path) == 0 {
		if operand != nil {
			*n = *operand
		}
		return operand != nil
	}
	name := pointerEscapes.Replace(path[0])
	at := slices.Index(n.names, name)
	if i, err := strconv.Atoi(name); err == nil && n.isArray() {
		at = i
	}
	exists := at >= 0 && at < len(n.children)
	switch {
	case len(path) > 1:
		return exists && n.children[at].operate(op, path[1:], operand)
	case op == "add" && n.isArray() && at >= 0 && at <= len(n.children):
		n.children = slices.Insert(n.children, at, operand)
	case op == "add" && n.isObject() && !exists:
		n.names, n.children = append(n.names, name), append(n.children, operand)
	case exists && (op == "add" || op == "replace"):
		n.children[at] = operand
	case exists && op == "remove":
		n.children = slices.Delete(n.children, at, at+1)
		if n.isObject() {
			n.names = slices.Delete(n.names, at, at+1)
		}
	default:
		return false
	}
	return true
}
