package consumer

import (
	"slices"
	"time"

	"millrace/broker/coordinator/group/record"
	"millrace/broker/protocol/errcode"
	"millrace/internal/pattern"
)

const (
	// matchPause is the shortest time between two searches for one regular expression, because many topics may be created
	// at once.
	matchPause = 10 * time.Second
)

// match is the state of the search for a regular expression's topics.
type match struct {
	first   bool // the first search since the load is not finished
	busy    bool
	version uint64 // version of the topics in the last search
	at      time.Time
}

// Matching is the search for the topics that a regular expression matches.
type Matching struct {
	regex  string
	topics Topics
	may    func(topic string) bool
	found  []string // nil if the expression is invalid: a version with other limits has stored it
}

// Run implements Job.
func (x *Matching) Run() {
	expr, err := pattern.Compile(x.regex)
	if err != nil {
		return
	}
	x.found = []string{}
	x.topics.Each(func(name string) bool {
		if expr.MatchString(name) && (x.may == nil || x.may(name)) {
			x.found = append(x.found, name)
		}
		return true
	})
	slices.Sort(x.found)
}

// match starts a search for the topics of a member's regular expression, if the expression is new, topics have changed, or
// the last search was long ago. The result depends on the rights of the member's client, which may have changed meanwhile,
// so only heartbeats start a search.
func (g *Group) match(s *Step, regex string) {
	if regex == "" {
		return
	}
	was, known := g.matches[regex]
	pause := matchPause
	if was.version == s.Topics.Version() {
		pause = s.Settings.MatchInterval
	}
	if known && (was.busy || s.Now.Before(was.at.Add(pause))) {
		return
	}
	g.matches[regex] = match{first: !known, busy: true, version: was.version, at: was.at}
	s.Jobs = append(s.Jobs, &Matching{regex: regex, topics: s.Topics, may: s.MayDescribe})
	s.OnUndo(func() { delete(g.matches, regex) })
}

// matched applies the result of a search, unless no member uses the expression any more.
func (g *Group) matched(s *Step, x *Matching) {
	if !g.wantsRegex(x.regex) {
		delete(g.matches, x.regex)
		return
	}
	g.matches[x.regex] = match{version: x.topics.Version(), at: s.Now}
	s.OnUndo(func() { delete(g.matches, x.regex) })
	var before []string
	if was := g.regexes[x.regex]; was != nil {
		before = was.Topics
	}
	if x.found == nil || slices.Equal(before, x.found) {
		return
	}
	at := len(s.Records)
	g.write(s, record.KindRegex, x.regex, &record.Regex{Topics: x.found, Version: int64(x.topics.Version()), Time: s.Now.UnixMilli()})
	g.refresh(s, at, true)
	g.assign(s)
}

func (g *Group) wantsRegex(regex string) bool { return g.wanting[regex] > 0 }

// forgetMatch removes the result of an expression if no member uses the expression any more.
func (g *Group) forgetMatch(s *Step, regex string) {
	if g.wantsRegex(regex) {
		return
	}
	delete(g.matches, regex)
	if g.regexes[regex] != nil {
		g.write(s, record.KindRegex, regex, nil)
	}
}

// CheckRegex returns an error for a regular expression that members cannot subscribe to. Parsing may take a second, as for
// case-insensitive ranges of many Unicode characters, so it must not be called on an event loop or in a step.
func CheckRegex(regex string) *Refusal {
	if _, err := pattern.Compile(regex); err != nil {
		return refuse(errcode.InvalidRegularExpression, "SubscribedTopicRegex `%.100s` is not a valid regular expression: %v.", regex, err)
	}
	return nil
}
