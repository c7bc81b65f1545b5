package api

import "time"

// AdminTimeout is how long an administrative operation may take on the leader.
const AdminTimeout = 10 * time.Second

// StatusTimeout is how long a member may take to answer a question about itself.
func StatusTimeout(p Profile) time.Duration { return max(300*time.Millisecond, p.Suspicion) }
