package leadership

import "time"

// ServeTime is how long a node goes on serving the writes of its clients after it has handed its leadership over. Some
// libraries, such as Redisson, ask for the master only once a second, and use the former one until then.
const ServeTime = 2200 * time.Millisecond
