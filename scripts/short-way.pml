/*
 * A model of the short way (docs/internals/SAFETY.md), for the model checker Spin. scripts/model.sh runs it.
 *
 * Nodes below BEFORE vote at first, and those below AFTER once a log has the one change of members. Elections and
 * replication are single steps. A vouch and a follower's read travel, so anything may happen before they arrive.
 * WITHOUT names one rule that is left out, and the check must then fail.
 */

#define NONE 0
#define SYNCED 1       /* The leader vouches only for what its disk has. */
#define OWN_TERM 2     /* It vouches only for an entry of its own term. */
#define VOTER 3        /* It vouches only to a voter. */
#define MAJORITY 4     /* It vouches only if the two are a majority. */
#define SAME_TERM 5    /* A follower takes a vouch only in the leader's term. */
#define READ_WAITS 6   /* A read waits for the vouched index. */
#define FRESH_TERM 7   /* A follower reads its term after the read has arrived. */
#define COPY_READS 8   /* An old copy does not count for a read. */
#define COPY_VOTES 9   /* An old copy does not vote. */
#define LEFT_OUT(rule) (WITHOUT == rule)

/* EVENTS says which of these may happen in a run, each once. */
#define CUT 1  /* All nodes lose their power. */
#define COPY 2 /* A follower is put back. */
#define READ 4 /* A follower reads. */
#define WITH(event) ((EVENTS) & event)

#define NODES (BEFORE > AFTER -> BEFORE : AFTER)
#define NOBODY 9

typedef Node {
	byte entry[LENGTH + 1]; /* the term of each entry; entry[0] is 0 */
	byte length, synced, term, commit, vouched;
	byte change; /* the index of the change of members, or 0 */
	bool leads;
	bool old; /* It was put back, and another node has noticed. */
}
Node n[5];

byte newest = 1;            /* the highest term */
byte seenIndex, seenTerm;   /* the last entry that a client has been told of */
byte vouchTo = NOBODY, vouchTerm, vouchIndex, vouchEntry;
byte reader = NOBODY, readerTerm, readNeeds;
bool cut, putBack, hasRead;
hidden byte i, k, count;

#define VOTERS(x) (n[x].change > 0 -> AFTER : BEFORE)
#define LAST(x) n[x].entry[n[x].length]
#define SERVES(x) (n[x].leads && (n[x].term == 1 || n[x].entry[n[x].commit] == n[x].term))
#define HAS_SEEN(x) (n[x].length >= seenIndex && n[x].entry[seenIndex] == seenTerm)
#define AS_NEW(x, y) (LAST(x) > LAST(y) || LAST(x) == LAST(y) && n[x].length >= n[y].length)
#define VISIBLE(x) (n[x].vouched > n[x].commit && !LEFT_OUT(READ_WAITS) -> n[x].vouched : n[x].commit)
#define PAIR(x, y) (x != y && n[x].change <= n[x].commit && \
	(VOTERS(x) <= 3 || LEFT_OUT(MAJORITY)) && (y < VOTERS(x) || LEFT_OUT(VOTER)))
#define MAY_VOTE(x, y) (y < VOTERS(x) && x != y && AS_NEW(x, y) && (!n[y].old || LEFT_OUT(COPY_VOTES)))

inline stepDown(x) { n[x].leads = false; n[x].commit = 0; n[x].vouched = 0 }

inline shorten(x, to) {
	for (i : to + 1 .. LENGTH) { n[x].entry[i] = 0 }
	n[x].length = to;
	n[x].synced = to;
	n[x].change = (n[x].change > to -> 0 : n[x].change)
}

inline append(x) { n[x].length++; n[x].entry[n[x].length] = n[x].term }

inline vote(x) { stepDown(x); n[x].term = newest; n[x].synced = n[x].length }

/* No write that a client has seen may be missing at the newest leader. */
inline answer(index, ofTerm) {
	if
	:: index >= seenIndex -> assert(index > seenIndex || ofTerm == seenTerm); seenIndex = index; seenTerm = ofTerm
	:: else
	fi;
	for (i : 0 .. NODES - 1) { assert(!n[i].leads || n[i].term < newest || HAS_SEEN(i)) }
	skip /* A loop must not end a d_step. */
}

/* count is how many voters of the leader x are in its term, and have synced its entries up to index. */
inline countHolders(x, index) {
	count = 0;
	for (i : 0 .. VOTERS(x) - 1) {
		count = count + (!n[i].old && n[i].term == n[x].term && n[i].synced >= index && n[i].entry[index] == n[x].entry[index])
	}
}

inline copyLog(x, y, to) {
	k = 0;
	do
	:: k < to && k < n[y].length && n[y].entry[k + 1] == n[x].entry[k + 1] -> k++
	:: else -> break
	od;
	if
	:: k < to ->
		shorten(y, k);
		for (i : k + 1 .. to) { n[y].entry[i] = n[x].entry[i] }
		n[y].length = to;
		n[y].change = (n[x].change <= to -> n[x].change : 0)
	:: else
	fi;
	stepDown(y);
	n[y].synced = n[y].length;
	n[y].term = n[x].term
}

/* The steps of one node. */
inline alone(a) {
	if
	:: SERVES(a) && n[a].length < LENGTH -> append(a)
	:: n[a].synced < n[a].length -> n[a].synced = n[a].length
	:: SERVES(a) && BEFORE != AFTER && n[a].length < LENGTH && n[a].change == 0 ->
		append(a); n[a].synced = n[a].length; n[a].change = n[a].length
	:: vouchTo == a && !n[a].old && (n[a].term == vouchTerm || LEFT_OUT(SAME_TERM)) &&
	   n[a].entry[vouchIndex] == vouchEntry -> d_step {
		answer(vouchIndex, vouchEntry);
		vouchTo = NOBODY; vouchTerm = 0; vouchIndex = 0; vouchEntry = 0 }

	/* A read at the leader, and the two halves of a read at a follower. */
	:: SERVES(a) -> d_step { countHolders(a, 0); assert(2 * count <= VOTERS(a) || VISIBLE(a) >= seenIndex) }
	:: WITH(READ) && !hasRead && !n[a].leads && (!n[a].old || LEFT_OUT(COPY_READS)) ->
		hasRead = true; reader = a; readerTerm = n[a].term; readNeeds = seenIndex
	:: reader != NOBODY && SERVES(a) && PAIR(a, reader) && readerTerm == n[a].term ->
		assert(VISIBLE(a) >= (LEFT_OUT(FRESH_TERM) -> seenIndex : readNeeds));
		reader = NOBODY; readerTerm = 0; readNeeds = 0

	:: WITH(CUT) && !cut && a == 0 -> d_step {
		cut = true;
		for (count : 0 .. NODES - 1) { k = n[count].synced; shorten(count, k); stepDown(count) }
		skip }
	:: WITH(COPY) && !putBack && !n[a].leads && n[a].length > 0 ->
		select (at : 1 .. n[a].length);
		skip;
		d_step { putBack = true; n[a].old = true; shorten(a, at - 1); n[a].term = (at > 1 -> LAST(a) : 1) }
	:: else
	fi
}

inline campaign(a) {
	select (b : 0 .. NODES - 1);
	if
	:: VOTERS(a) == 3 -> c = b
	:: else -> select (c : b .. NODES - 1)
	fi;
	if
	:: MAY_VOTE(a, b) && MAY_VOTE(a, c) && (VOTERS(a) == 3 || b != c) -> d_step {
		newest++; vote(a); vote(b); vote(c);
		assert(HAS_SEEN(a));
		n[a].leads = true; append(a); n[a].synced = n[a].length }
	:: else
	fi
}

/* The steps of a leader with the node b, at an index. */
inline lead(a) {
	select (b : 0 .. NODES - 1);
	select (at : 1 .. n[a].length);
	if
	:: a != b && !n[b].old && n[b].term <= n[a].term -> d_step { copyLog(a, b, at) }
	:: a == b && n[a].commit < at && at <= n[a].synced && n[a].entry[at] == n[a].term -> d_step {
		countHolders(a, at);
		if
		:: 2 * count > VOTERS(a) -> n[a].commit = at; answer(at, n[a].term)
		:: else
		fi }
	:: (SERVES(a) && n[a].entry[at] == n[a].term || LEFT_OUT(OWN_TERM)) && PAIR(a, b) &&
	   at > n[a].commit && at > n[a].vouched && (at <= n[a].synced || LEFT_OUT(SYNCED)) ->
		n[a].vouched = at; vouchTo = b; vouchTerm = n[a].term; vouchIndex = at; vouchEntry = n[a].entry[at]

	/* An old copy catches up with a leader that the others confirm. */
	:: SERVES(a) && n[b].old && at == n[a].length -> d_step {
		countHolders(a, 0);
		if
		:: 2 * count > VOTERS(a) -> copyLog(a, b, at); n[b].old = false
		:: else
		fi }
	:: else
	fi
}

active proctype cluster() {
	byte node, b, c, at;
	d_step { n[0].leads = true; for (i : 0 .. NODES - 1) { n[i].term = 1 }; skip }
	do
	:: atomic {
		select (node : 0 .. NODES - 1);
		if
		:: true -> alone(node)
		:: newest < TERMS && node < VOTERS(node) && !n[node].old && n[node].length < LENGTH -> campaign(node)
		:: n[node].leads && n[node].length > 0 -> lead(node)
		fi;
		node = 0; b = 0; c = 0; at = 0
	}
	od
}
