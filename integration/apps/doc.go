// Command apps checks what applications notice of a fault. Real job queues, Socket.IO and plain counters run together
// at their default settings behind one address, while the faults follow each other. The systems under test are a
// cluster of three in each Raft profile, and as the control one Redis that is frozen or restarted for as long.
//
//	make applications
//	make applications APPS_FLAGS="-v -systems lan -faults frozen-leader -apps celery-5.2,go-redis"
//
// It prints what each application suffered in each fault, and fails if a cluster has a count that exceptions.go does
// not explain. Nearly all exceptions concern the client's own node. So each profile also runs sheltered: the
// applications use one node, the faults strike the others, and every count must be zero. One more system has "redoubt
// proxy" in place of HAProxy, where few exceptions remain as long as there is a majority.
//
// As root on Linux each system has its own namespaces. Otherwise the faults that need them are left out.
//
// Without APPS_FLAGS, make goes on to the command in the directory badday, which tries backlogs and a full memory.
//
// # Programs
//
// The applications are in the directory programs. A producer has several lanes, each of which sends a job, waits for
// the call to return, and pauses. A program gets these variables:
//
//	APP_NAME      the name of its queue or hash
//	APP_ADDR      the server, as host:port
//	APP_LANES     the number of lanes
//	APP_PAUSE_MS  the pause of a lane between two calls
//	APP_EVENTS    the file to which it appends one line for each event
//
// BullMQ and Celery also take APP_PASSWORD, and APP_PREFIX for their keys.
//
// These are the events:
//
//	send JOB            a call begins
//	ok JOB MS           it has succeeded after so many milliseconds
//	fail JOB TEXT       it has raised an error
//	done JOB            a worker has done the job
//	unacked JOB TEXT    a worker could not acknowledge the job, or reconnected before it tried
//	miscount WHAT TEXT  a count of workers or sockets was wrong, without an error
//
// A counter has no worker. It increments the field JOB of its hash, which is read at the end. Error replies are counted
// on the wire, because libraries hide those that they retry.
package main
