package history

import "fmt"

// Rule is the name of a rule.
type Rule string

// The rules. The package documentation describes them.
const (
	Inconsistent    Rule = "inconsistent"
	LostWrite       Rule = "lost-write"
	LostRead        Rule = "lost-read"
	Unseen          Rule = "unseen"
	Short           Rule = "short"
	Duplicate       Rule = "duplicate"
	RaisedEpoch     Rule = "raised-epoch"
	Order           Rule = "order"
	SendBack        Rule = "nonmonotonic-send"
	IntSendBack     Rule = "int-nonmonotonic-send"
	PollBack        Rule = "nonmonotonic-poll"
	IntPollBack     Rule = "int-nonmonotonic-poll"
	PollSkip        Rule = "poll-skip"
	ListBack        Rule = "list-back"
	EpochBack       Rule = "epoch-back"
	TwoEpochs       Rule = "two-epochs"
	TwoLeaders      Rule = "two-leaders"
	CommitBack      Rule = "commit-back"
	Unsent          Rule = "unsent"
	DataLoss        Rule = "data-loss"
	UnexplainedLoss Rule = "unexplained-loss"
	LostAppend      Rule = "lost-append"
	AbortedRead     Rule = "aborted-read"
	Torn            Rule = "torn"
	AppendOrder     Rule = "append-order"
	LostTopic       Rule = "lost-topic"
	RevivedTopic    Rule = "revived-topic"
	UselessMove     Rule = "useless-move"
	RetryStorm      Rule = "retry-storm"
	Replicas        Rule = "replicas"
	Harness         Rule = "harness"
)

// Violation is one violation of a rule.
type Violation struct {
	Rule   Rule
	Where  Where
	Offset int64
	What   string
}

func (v Violation) String() string {
	if v.Where.Topic == "" {
		return fmt.Sprintf("%s: %s", v.Rule, v.What)
	}
	return fmt.Sprintf("%s: %v offset %d: %s", v.Rule, v.Where, v.Offset, v.What)
}

// perRule is the maximum number of violations that are kept for one rule. Further ones are only counted.
const perRule = 10
