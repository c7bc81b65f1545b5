package workload

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// A list is a string built with APPEND. Elements have a fixed width, so the reply gives the number of elements.
const (
	elementBytes = 8
	elementBase  = 36
	elementMax   = 36 * 36 * 36 * 36 * 36 * 36 * 36 // of elementBytes-1 digits
)

func encodeElement(e int) string {
	digits := strconv.FormatInt(int64(e%elementMax), elementBase)
	return strings.Repeat("0", elementBytes-1-len(digits)) + digits + ","
}

// listLength converts the reply of APPEND to a number of elements.
func listLength(reply respclient.Value) int {
	if reply.Int%elementBytes != 0 {
		return -1 // The value is corrupt, and the next read will report it.
	}
	return int(reply.Int) / elementBytes
}

// listElements decodes the reply of GET.
func listElements(reply respclient.Value) ([]int, error) {
	s := reply.Str
	if len(s)%elementBytes != 0 {
		return nil, fmt.Errorf("%d bytes, the last %q", len(s), s[max(0, len(s)-2*elementBytes):])
	}
	list := make([]int, 0, len(s)/elementBytes)
	for ; len(s) > 0; s = s[elementBytes:] {
		n, err := strconv.ParseInt(s[:elementBytes-1], elementBase, 64)
		if err != nil || s[elementBytes-1] != ',' {
			return nil, fmt.Errorf("%q", s[:elementBytes])
		}
		list = append(list, int(n))
	}
	return list, nil
}

// listText encodes a list.
func listText(elements []int) string {
	var b strings.Builder
	for _, e := range elements {
		b.WriteString(encodeElement(e))
	}
	return b.String()
}
