package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

const (
	// lanes is the number of concurrent callers in each producer, which is one for each node.
	lanes = 3
	// debianPython is the interpreter that Debian's packages belong to. Another one may come first in PATH.
	debianPython = "/usr/bin/python3"
	// currentPython has the current releases of the Python libraries, from scripts/test-deps.sh. Debian's are years older.
	currentPython = ".cache/python-clients/bin/python"
)

// application is a library with the programs that use it.
type application struct {
	name     string
	producer []string
	workers  [][]string
	// pause is short enough that some lanes make a call during each election, and long enough to leave the machine idle.
	pause time.Duration
	// isCounter is set if the jobs are increments of the fields of a hash.
	isCounter bool
	// redelivery is how long the library may take to find a job that a worker has claimed without learning of it.
	redelivery time.Duration
}

// applications returns all applications. root is the top of the source tree.
func applications(root string) []application {
	program := func(file string) string { return filepath.Join(root, "integration/apps/programs", file) }
	newPython := filepath.Join(root, currentPython)
	queue := func(name, python, file string, pause time.Duration) application {
		worker := []string{python, "-B", program(file), "work"}
		producer := []string{python, "-B", program(file), "produce"}
		return application{name: name, producer: producer, workers: [][]string{worker, worker}, pause: pause}
	}
	counter := func(name string, command ...string) application {
		return application{name: name, producer: command, pause: 500 * time.Millisecond, isCounter: true}
	}
	const (
		pause   = 1500 * time.Millisecond
		rqPause = 2500 * time.Millisecond // RQ forks for each job.
	)
	return []application{
		queue("celery-5.2", debianPython, "celery_app.py", pause),
		queue("celery-5.6", newPython, "celery_app.py", pause),
		queue("rq-1", debianPython, "rq_app.py", rqPause),
		queue("rq-2", newPython, "rq_app.py", rqPause),
		{
			name: "sidekiq", pause: pause,
			producer: []string{"ruby", program("sidekiq_app.rb")},
			workers:  [][]string{{"sidekiq", "--require", program("sidekiq_app.rb")}},
		},
		{
			name: "bullmq", pause: pause,
			producer: []string{"node", program("bullmq.js"), "produce"},
			workers:  [][]string{{"node", program("bullmq.js"), "work"}},
			// The job's lock lasts 30 s, and then two checks for stalled jobs, 30 s apart, must see it.
			redelivery: 90 * time.Second,
		},
		{name: "socket.io", pause: pause, producer: []string{"node", program("socketio.js")}},
		counter("go-redis", self(), goRedisArgument),
		counter("redis-py-4", debianPython, "-B", program("counter.py")),
		counter("redis-py-7", newPython, "-B", program("counter.py")),
	}
}

// installed reports whether the application's interpreter is there.
func (a application) installed() bool {
	_, err := exec.LookPath(a.producer[0])
	return err == nil
}

// self returns the path of this program.
func self() string {
	path, err := os.Executable()
	if err != nil {
		panic(err)
	}
	return path
}
