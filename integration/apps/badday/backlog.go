package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

const (
	// modelID is the ID of the job that is cloned.
	modelID = "the-model-job"
	// batchJobs is the number of clones in one pipeline.
	batchJobs = 1000
	// scoreStep keeps the clones apart in a sorted set, since Sidekiq finds a job by its score.
	scoreStep = 0.001
)

// model is a database with one job, as the commands that rebuild it.
type model struct {
	// shared commands run once, and perJob commands for each clone.
	shared, perJob [][]string
}

// readModel leaves out TTLs, and the streams in which libraries keep events and results.
func readModel(c *client) (m model) {
	add := func(command ...string) {
		isOfJob := strings.Contains(command[1], modelID)
		listsJob := isListing(command) && strings.Contains(command[len(command)-1], modelID)
		if isOfJob || listsJob {
			m.perJob = append(m.perJob, command)
		} else {
			m.shared = append(m.shared, command)
		}
	}
	for _, key := range c.do("KEYS", "*").Strings() {
		switch c.do("TYPE", key).Str {
		case "string":
			add("SET", key, c.do("GET", key).Str)
		case "hash":
			add(append([]string{"HSET", key}, c.do("HGETALL", key).Strings()...)...)
		case "set":
			add(append([]string{"SADD", key}, c.do("SMEMBERS", key).Strings()...)...)
		case "list":
			for _, element := range c.do("LRANGE", key, "0", "-1").Strings() {
				add("RPUSH", key, element)
			}
		case "zset":
			for pair := range slices.Chunk(c.do("ZRANGE", key, "0", "-1", "WITHSCORES").Strings(), 2) {
				add("ZADD", key, pair[1], pair[0])
			}
		}
	}
	return m
}

func isListing(command []string) bool { return command[0] == "RPUSH" || command[0] == "ZADD" }

// clone fills an empty database with a backlog.
func (m model) clone(c *client, jobs, idLength int) {
	c.pipeline(m.shared)
	for first := 0; first < jobs; first += batchJobs {
		var batch [][]string
		for _, original := range m.perJob {
			for n := first; n < min(first+batchJobs, jobs); n++ {
				command := withID(original, fmt.Sprintf("%0*d", idLength, n))
				if command[0] == "ZADD" {
					score, err := strconv.ParseFloat(command[2], 64)
					must(c.t, err)
					command[2] = fmt.Sprint(score - float64(jobs-n)*scoreStep)
				}
				batch = appendMerged(batch, command)
			}
		}
		c.pipeline(batch)
	}
}

func withID(command []string, id string) []string {
	command = slices.Clone(command)
	for i, arg := range command {
		command[i] = strings.ReplaceAll(arg, modelID, id)
	}
	return command
}

// appendMerged makes one command of those that add to the same list or sorted set.
func appendMerged(batch [][]string, command []string) [][]string {
	if last := len(batch) - 1; last >= 0 && isListing(command) && batch[last][1] == command[1] {
		batch[last] = append(batch[last], command[2:]...)
		return batch
	}
	return append(batch, command)
}
