package wire_test

import (
	"errors"
	"fmt"
	"io"
	"log"
	"strings"

	"github.com/redoubtdb/redoubt/resp/wire"
)

// This answers a pipeline of two commands. A server would read from its connection, and send w.Bytes there.
func Example() {
	r := wire.NewReader(strings.NewReader("*2\r\n$4\r\nECHO\r\n$5\r\nhello\r\n*1\r\n$4\r\nSING\r\n"), nil)
	r.SetAuthenticated(true) // Until then, only small commands are accepted.
	w := wire.NewWriter()
	for {
		args, err := r.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			log.Fatal(err)
		}
		if len(args) == 2 && strings.EqualFold(string(args[0]), "ECHO") {
			w.Bulk(args[1])
		} else {
			w.Error("ERR unknown command")
		}
	}
	fmt.Printf("%q\n", w.Bytes())
	// Output: "$5\r\nhello\r\n-ERR unknown command\r\n"
}
