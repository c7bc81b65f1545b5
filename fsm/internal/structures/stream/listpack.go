package stream

import "github.com/redoubtdb/redoubt/fsm/command"

// Redis stores each node in a listpack and starts a new node when that reaches a size limit. To end nodes at the same
// entries, these functions compute the size that the listpack would have, following the published format.

const (
	listpackBytes  = 7 // an empty listpack: 6 bytes of header and the terminator
	integerTextMax = 20
)

// listpackInt returns the encoded size of an integer.
func listpackInt(n int64) int {
	switch {
	case n >= 0 && n <= 127:
		return listpackElement(1)
	case n >= -1<<12 && n < 1<<12:
		return listpackElement(2)
	case n >= -1<<15 && n < 1<<15:
		return listpackElement(3)
	case n >= -1<<23 && n < 1<<23:
		return listpackElement(4)
	case n >= -1<<31 && n < 1<<31:
		return listpackElement(5)
	}
	return listpackElement(9)
}

// listpackText returns the encoded size of a string. Strings that parse as integers are stored as integers.
func listpackText(s []byte) int {
	if len(s) <= integerTextMax {
		if n, ok := command.ParseInt(s); ok {
			return listpackInt(n)
		}
	}
	switch n := len(s); {
	case n < 1<<6:
		return listpackElement(1 + n)
	case n < 1<<12:
		return listpackElement(2 + n)
	default:
		return listpackElement(5 + n)
	}
}

// listpackElement adds the size of the trailing length to an element of n bytes.
func listpackElement(n int) int {
	switch {
	case n <= 127:
		return n + 1
	case n < 1<<14-1:
		return n + 2
	case n < 1<<21-1:
		return n + 3
	case n < 1<<28-1:
		return n + 4
	}
	return n + 5
}

// masterEntryBytes returns the size of a node with only its master entry: two counts, the number of fields, their names
// and a terminator.
func masterEntryBytes(fields [][]byte) int {
	bytes := listpackBytes + 2*listpackInt(0) + listpackInt(int64(len(fields)/2)) + listpackInt(0)
	for i := 0; i < len(fields); i += 2 {
		bytes += listpackText(fields[i])
	}
	return bytes
}

// entryBytes returns the size of an entry: flags, the ID relative to base, the names unless same is set, the values and
// the element count.
func entryBytes(base, id ID, fields [][]byte, same bool) int {
	n := int64(len(fields) / 2)
	bytes := listpackInt(0) + listpackInt(int64(id.Ms-base.Ms)) + listpackInt(int64(id.Seq-base.Seq))
	elements := n + 3
	if !same {
		bytes += listpackInt(n)
		elements += n + 1
	}
	for i, f := range fields {
		if i%2 == 1 || !same {
			bytes += listpackText(f)
		}
	}
	return bytes + listpackInt(elements)
}
