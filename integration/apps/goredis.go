package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/redis/go-redis/v9"
)

// goRedisArgument makes this program the counter that uses go-redis.
const goRedisArgument = "count-with-go-redis"

// countWithGoRedis counts at the default settings: by a plain command, in a pipeline and in a transaction. It never
// returns.
func countWithGoRedis() {
	pause, err := time.ParseDuration(os.Getenv("APP_PAUSE_MS") + "ms")
	if err != nil {
		log.Fatal(err)
	}
	file, err := os.OpenFile(os.Getenv("APP_EVENTS"), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		log.Fatal(err)
	}
	events := log.New(file, "", 0)
	for lane := range lanes {
		client := redis.NewClient(&redis.Options{Addr: os.Getenv("APP_ADDR")})
		go func() {
			for n := 0; ; n++ {
				job := fmt.Sprintf("job-%d-%d-%d", os.Getpid(), lane, n)
				events.Println("send", job)
				began := time.Now()
				if err := increment(client, lane, os.Getenv("APP_NAME"), job); err != nil {
					events.Println("fail", job, err)
				} else {
					events.Println("ok", job, time.Since(began).Milliseconds())
				}
				time.Sleep(pause)
			}
		}()
		time.Sleep(pause / lanes)
	}
	select {}
}

func increment(client *redis.Client, lane int, hash, field string) error {
	ctx := context.Background()
	var pipe redis.Pipeliner
	switch lane {
	case 0:
		return client.HIncrBy(ctx, hash, field, 1).Err()
	case 1:
		// go-redis repeats a whole pipeline if its first reply is an error that it retries.
		pipe = client.Pipeline()
		pipe.HLen(ctx, hash)
	default:
		pipe = client.TxPipeline()
	}
	pipe.HIncrBy(ctx, hash, field, 1)
	_, err := pipe.Exec(ctx)
	return err
}
