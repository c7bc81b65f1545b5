package clienttest

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
)

func TestGoRedisFeed(t *testing.T) {
	rdb := redis.NewClient(&redis.Options{Addr: os.Getenv("REDOUBT_ADDRS")})
	defer rdb.Close()
	readFeed(t.Context(), t, rdb)
}

func TestGoRedisFeedOnShards(t *testing.T) {
	rdb := redis.NewClusterClient(&redis.ClusterOptions{Addrs: strings.Split(os.Getenv("REDOUBT_ADDRS"), ",")})
	defer rdb.Close()
	readFeed(t.Context(), t, rdb)
}

func readFeed(ctx context.Context, t *testing.T, rdb redis.UniversalClient) {
	streams := ok[any](t)(rdb.Do(ctx, "FEED", "INFO", "f").Result()).(map[any]any)["streams"].([]any)
	for _, stream := range streams {
		ok[string](t)(rdb.XGroupCreateMkStream(ctx, stream.(string), "go-redis", "$").Result())
	}
	fmt.Println("READY")
	for _, stream := range streams {
		args := &redis.XReadGroupArgs{Group: "go-redis", Consumer: "c", Streams: []string{stream.(string), ">"}, Count: 7}
		for n, last := 0, ""; n < 20; {
			for _, record := range ok[[]redis.XStream](t)(rdb.XReadGroup(ctx, args).Result())[0].Messages {
				n++
				if record.Values["value"] != strconv.Itoa(n) || (n > 1 && record.Values["prev"] != last) {
					t.Fatalf("record %d is %v", n, record)
				}
				last = record.ID
				ok[int64](t)(rdb.XAck(ctx, stream.(string), "go-redis", record.ID).Result())
			}
		}
		copyKeys(ctx, t, rdb, stream)
	}
}

// copyKeys expects one key with the value 20.
func copyKeys(ctx context.Context, t *testing.T, rdb redis.UniversalClient, stream any) {
	var records []any
	for reply := []any{"$/scan", int64(0)}; reply[1] == int64(0); {
		reply = ok[[]any](t)(rdb.Do(ctx, "FEED", "READ", stream, reply[0]).Slice())
		records = append(records, reply[2].([]any)...)
	}
	if len(records) != 1 || !strings.Contains(fmt.Sprint(records), " value 20 ") {
		t.Fatalf("the copy is %v", records)
	}
}
