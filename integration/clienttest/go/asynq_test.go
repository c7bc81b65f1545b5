package clienttest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"
)

const asynqPoll = 20 * time.Millisecond // asynq has no completion events, so its Inspector is polled

// TestAsynq processes immediate, delayed, retried, failing, grouped and cancelled tasks.
func TestAsynq(t *testing.T) {
	ctx, rdb := connect(t, redis.Options{})
	client, inspector := asynq.NewClientFromRedisClient(rdb), asynq.NewInspectorFromRedisClient(rdb)
	enqueue := func(kind string, opts ...asynq.Option) *asynq.TaskInfo {
		t.Helper()
		opts = append(opts, asynq.Retention(time.Hour))
		return ok[*asynq.TaskInfo](t)(client.EnqueueContext(ctx, asynq.NewTask(kind, []byte(kind)), opts...))
	}
	first := []*asynq.TaskInfo{enqueue("low", asynq.Queue("low")), enqueue("plain"), enqueue("high", asynq.Queue("high"))}
	delayed := enqueue("delayed", asynq.ProcessIn(time.Second))
	flaky := enqueue("flaky", asynq.MaxRetry(3))
	hopeless := enqueue("hopeless", asynq.MaxRetry(1))
	endless := enqueue("endless", asynq.MaxRetry(0))
	refusals(ctx, t, client)
	for i := range 3 {
		enqueue(fmt.Sprint("part", i), asynq.Group("mail"))
	}

	order := make(chan string, 100)
	started := make(chan struct{})
	srv := asynq.NewServerFromRedisClient(rdb, asynq.Config{
		Concurrency: 1, StrictPriority: true, Queues: map[string]int{"high": 3, "default": 2, "low": 1},
		LogLevel: asynq.FatalLevel, TaskCheckInterval: 50 * time.Millisecond, DelayedTaskCheckInterval: 50 * time.Millisecond,
		RetryDelayFunc:   func(int, error, *asynq.Task) time.Duration { return 10 * time.Millisecond },
		GroupGracePeriod: time.Second, GroupMaxSize: 3,
		GroupAggregator: asynq.GroupAggregatorFunc(func(group string, tasks []*asynq.Task) *asynq.Task {
			return asynq.NewTask(fmt.Sprint(group, " of ", len(tasks)), nil)
		}),
	})
	failures := 2
	if err := srv.Start(asynq.HandlerFunc(func(ctx context.Context, task *asynq.Task) error {
		order <- task.Type()
		switch {
		case task.Type() == "flaky" && failures > 0:
			failures--
			return errors.New("not yet")
		case task.Type() == "hopeless":
			return errors.New("never")
		case task.Type() == "endless":
			close(started)
			<-ctx.Done()
			return ctx.Err()
		}
		return nil
	})); err != nil {
		t.Fatal(err)
	}
	defer srv.Shutdown()

	<-started // cancellation uses Pub/Sub, so the task must be running
	if err := inspector.CancelProcessing(endless.ID); err != nil {
		t.Fatal(err)
	}
	awaitTasks(ctx, t, inspector, asynq.TaskStateArchived, endless, hopeless)
	awaitTasks(ctx, t, inspector, asynq.TaskStateCompleted, append(first, delayed, flaky)...)
	want := []string{"high", "plain", "flaky", "delayed", "endless", "flaky", "flaky", "hopeless", "hopeless", "low", "mail of 3"}
	var ran []string
	for len(ran) < len(want) {
		select {
		case kind := <-order:
			ran = append(ran, kind)
		case <-ctx.Done():
			t.Fatalf("only these tasks ran: %v", ran)
		}
	}
	slices.Sort(ran[3:])
	if !slices.Equal(ran, want) {
		t.Errorf("tasks ran in this order: %v", ran)
	}
}

// refusals checks that duplicate tasks are rejected.
func refusals(ctx context.Context, t *testing.T, client *asynq.Client) {
	task := asynq.NewTask("once", nil)
	opts := []asynq.Option{asynq.Queue("idle"), asynq.TaskID("the-one")}
	ok[*asynq.TaskInfo](t)(client.EnqueueContext(ctx, task, opts...))
	if _, err := client.EnqueueContext(ctx, task, opts...); !errors.Is(err, asynq.ErrTaskIDConflict) {
		t.Errorf("a second task of one id: %v", err)
	}
	opts = []asynq.Option{asynq.Queue("idle"), asynq.Unique(time.Hour)}
	ok[*asynq.TaskInfo](t)(client.EnqueueContext(ctx, task, opts...))
	if _, err := client.EnqueueContext(ctx, task, opts...); !errors.Is(err, asynq.ErrDuplicateTask) {
		t.Errorf("a second task of its kind: %v", err)
	}
}

func awaitTasks(ctx context.Context, t *testing.T, inspector *asynq.Inspector, want asynq.TaskState, tasks ...*asynq.TaskInfo) {
	t.Helper()
	for _, task := range tasks {
		for {
			info := ok[*asynq.TaskInfo](t)(inspector.GetTaskInfo(task.Queue, task.ID))
			if info.State == want {
				break
			}
			select {
			case <-time.After(asynqPoll):
			case <-ctx.Done():
				t.Fatalf("%s is %s, not %s", task.Type, info.State, want)
			}
		}
	}
}
