package debugcmd

import (
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/wire"
)

const errProtocolType = "ERR Wrong protocol type name. Please use one of the following: " +
	"string|integer|double|bignum|null|array|set|map|attrib|push|verbatim|true|false"

// protocol replies with the values that the test suites of client libraries expect from Redis.
func (e Env) protocol(w *wire.Writer, args [][]byte) {
	three := func(each func(i int)) {
		for i := range 3 {
			each(i)
		}
	}
	switch strings.ToLower(string(args[0])) {
	case "string":
		w.BulkString("Hello World")
	case "integer":
		w.Int(12345)
	case "double":
		w.Double(3.141)
	case "bignum":
		w.BigNumber("1234567999999999999999999999999999999")
	case "null":
		w.Null()
	case "array":
		w.Array(3)
		three(func(i int) { w.Int(int64(i)) })
	case "set":
		w.Set(3)
		three(func(i int) { w.Int(int64(i)) })
	case "map":
		w.Map(3)
		three(func(i int) { w.Int(int64(i)); w.Bool(i == 1) })
	case "attrib":
		if w.Attribute(1) {
			w.BulkString("key-popularity")
			w.Array(2)
			w.BulkString("key:123")
			w.Int(90)
		}
		w.BulkString("Some real reply following the attribute")
	case "push":
		if w.Protocol() != wire.RESP3 {
			w.Error("ERR RESP2 is not supported by this command")
			return
		}
		w.Push(2)
		w.BulkString("server-cpu-usage")
		w.Int(42)
		w.BulkString("Some real reply following the push reply")
	case "verbatim":
		w.Verbatim("txt", "This is a verbatim\nstring")
	case "true", "false":
		w.Bool(command.IsWord(args[0], "true"))
	default:
		w.Error(errProtocolType)
	}
}
