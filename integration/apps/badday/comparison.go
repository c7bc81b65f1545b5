package main

import (
	"fmt"
	"strings"

	"github.com/redoubtdb/redoubt/integration/testcluster"
)

// comparison learns from Redis what a remedy can do, and asks the same of clusters.
type comparison struct {
	remedy remedy
	o      options

	model        model
	backlogBytes int
	// needsRoom is set if Redis refuses the remedy while its memory is full.
	needsRoom bool
}

func (c *comparison) onRedis(t testcluster.T) string {
	tr := trial{c.remedy, startRedis(t, c.o), c.o}
	tr.addJob(tr.state)
	c.model = readModel(tr.client)
	tr.do("FLUSHALL")
	c.backlogBytes = tr.pileUp(c.model)
	tr.do("CONFIG", "RESETSTAT")
	recovered, err := tr.applyRemedy()
	condition := "while memory was full"
	c.needsRoom = err != nil && strings.Contains(tr.do("INFO", "errorstats").Str, "errorstat_OOM")
	if c.needsRoom {
		condition = "once it had room"
		tr.makeRoom()
		recovered, err = tr.applyRemedy()
	}
	must(t, err)
	tr.makeRoom() // Redis counts the garbage of a long script until further scripts have run.
	tr.checkService()
	return fmt.Sprintf("%s, %s (%d MiB of jobs)", recovered, condition, c.backlogBytes>>20)
}

func (c *comparison) onCluster(t testcluster.T, s system) string {
	tr := trial{c.remedy, s.start(t, c.o, c.backlogBytes), c.o}
	tr.pileUp(c.model)
	if c.needsRoom {
		tr.makeRoom()
		tr.awaitRoom()
	}
	recovered, err := tr.applyRemedy()
	must(t, err)
	tr.checkService()
	return recovered.String()
}
