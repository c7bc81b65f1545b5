package content

import (
	"reflect"
	"strconv"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/rdb/rdbtest"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// withBitmap is a server that shows its keys as compressed bitmaps with the given payload.
type withBitmap struct {
	Server
	payload string
}

func (s withBitmap) Pipeline(db int, calls [][]string) ([]respclient.Value, error) {
	replies, err := s.Server.Pipeline(db, calls)
	for i := range replies {
		switch calls[i][0] {
		case "TYPE":
			replies[i].Str = bitmapType
		case "DUMP":
			replies[i].Str = s.payload
		case "GETRANGE":
			replies[i].Str = ""
		}
	}
	return replies, err
}

func TestBitmapEqualsItsString(t *testing.T) {
	server := OnConn(resptest.Start(t).Dial(t))
	for _, size := range []int{1, pageBytes, 2*pageBytes + 1} {
		key := strconv.Itoa(size)
		_, err := server.Pipeline(0, [][]string{{"SETBIT", key, strconv.Itoa(8*size - 1), "0"}, {"SETBIT", key, "5", "1"}})
		testenv.Must(t, err)
		body := append([]byte{byte(rdb.Bitmap)}, rdbtest.Bitmap(uint64(size), 12346, 0, 1, 0, 0, 0, 16, 0, 5)...)
		want, err := Read(server, 0, []string{key})
		testenv.Must(t, err)
		if got, err := Read(withBitmap{server, rdbtest.Seal(body, 17)}, 0, []string{key}); !reflect.DeepEqual(got, want) {
			t.Errorf("%d bytes: %.200v, %v", size, got, err)
		}
	}
}
