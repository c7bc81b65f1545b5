package keyusage

import (
	"slices"
	"strconv"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

const (
	// These are about what Redis spends on a key, and on an element of a large collection, beside their text.
	keyOverheadBytes     = 56
	elementOverheadBytes = 16
	// estimateElements of a collection stand for all. They are read for estimateKeysMax keys at a time.
	estimateElements = 16
	estimateKeysMax  = 32
)

// estimateCalls returns a call for the length of a value, and one for its first elements if it is a collection.
func estimateCalls(k Key) [][]string {
	count, last := strconv.Itoa(estimateElements), strconv.Itoa(estimateElements-1)
	switch k.Type {
	case "string":
		return [][]string{{"STRLEN", k.Name}}
	case "list":
		return [][]string{{"LLEN", k.Name}, {"LRANGE", k.Name, "0", last}}
	case "zset":
		return [][]string{{"ZCARD", k.Name}, {"ZRANGE", k.Name, "0", last}}
	case "stream":
		return [][]string{{"XLEN", k.Name}, {"XRANGE", k.Name, "-", "+", "COUNT", count}}
	case "set":
		return [][]string{{"SCARD", k.Name}, {"SRANDMEMBER", k.Name, count}}
	case "hash":
		return [][]string{{"HLEN", k.Name}, {"HSCAN", k.Name, "0", "COUNT", count}}
	}
	return [][]string{{"DUMP", k.Name}}
}

// estimate adds keys of a server that does not tell their sizes. One whose value cannot be read counts as unreadable.
func (s *scan) estimate(keys []Key) error {
	for batch := range slices.Chunk(keys, estimateKeysMax) {
		var calls [][]string
		for _, k := range batch {
			calls = append(calls, estimateCalls(k)...)
		}
		replies, err := s.Server.Pipeline(s.Number, calls)
		if err != nil {
			return err
		}
		for _, k := range batch {
			own := replies[:len(estimateCalls(k))]
			replies = replies[len(own):]
			switch refused := slices.IndexFunc(own, respclient.Value.IsError); {
			case refused < 0:
				k.Bytes = keyOverheadBytes + int64(len(k.Name)) + valueBytes(k.Type, own)
				s.tree.Add(k)
			case isUnavailable(own[refused]), code(own[refused]) == "WRONGTYPE":
				s.tree.Unreadable++
			default:
				return respclient.ReplyError(own[refused].Str)
			}
		}
	}
	return nil
}

// valueBytes takes the replies to estimateCalls.
func valueBytes(typeName string, replies []respclient.Value) int64 {
	length := replies[0].Int
	if len(replies) == 1 {
		return length + int64(len(replies[0].Str))
	}
	first := replies[1]
	elements := len(first.Elems)
	if typeName == "hash" && elements == 2 { // A cursor precedes the fields and their values.
		first = first.Elems[1]
		elements = len(first.Elems) / 2
	}
	bytes := 0
	for _, text := range first.Flat() {
		bytes += len(text)
	}
	return length * int64(elementOverheadBytes+bytes/max(elements, 1))
}
