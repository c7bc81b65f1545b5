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
	ctx, rdb := connect(t, redis.Options{})
	readFeed(ctx, t, rdb)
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
		for n := 0; n < 20; {
			for _, record := range ok[[]redis.XStream](t)(rdb.XReadGroup(ctx, args).Result())[0].Messages {
				n++
				if record.Values["value"] != strconv.Itoa(n) {
					t.Fatalf("record %d is %v", n, record)
				}
				ok[int64](t)(rdb.XAck(ctx, stream.(string), "go-redis", record.ID).Result())
			}
		}
	}
}
