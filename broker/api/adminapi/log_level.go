package adminapi

import (
	"context"
	"log/slog"
	"slices"
	"strings"

	"millrace/broker/config"
	"millrace/broker/protocol/errcode"
	"millrace/broker/request"
)

// rootLogger is the only logger of the resource type BROKER_LOGGER. It sets the level of all of the broker's log lines.
const rootLogger = "root"

// logLevels has Kafka's names of the levels, the most verbose first.
var logLevels = []struct {
	name  string
	level slog.Level
}{{"TRACE", slog.LevelDebug - 4}, {"DEBUG", slog.LevelDebug}, {"INFO", slog.LevelInfo}, {"WARN", slog.LevelWarn}, {"ERROR", slog.LevelError}, {"FATAL", slog.LevelError + 4}}

// LogLevel is a handler whose level can be changed while the broker runs.
type LogLevel struct {
	slog.Handler
	level *slog.LevelVar
}

// NewLogLevel returns a handler with the level of h.
func NewLogLevel(h slog.Handler) *LogLevel {
	l := &LogLevel{h, new(slog.LevelVar)}
	l.level.Set(slog.LevelError + 4)
	for _, x := range logLevels {
		if h.Enabled(context.Background(), x.level) {
			l.level.Set(x.level)
			break
		}
	}
	return l
}

// Enabled implements slog.Handler.
func (l *LogLevel) Enabled(_ context.Context, level slog.Level) bool { return level >= l.level.Level() }

// WithAttrs implements slog.Handler.
func (l *LogLevel) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &LogLevel{l.Handler.WithAttrs(attrs), l.level}
}

// WithGroup implements slog.Handler.
func (l *LogLevel) WithGroup(name string) slog.Handler {
	return &LogLevel{l.Handler.WithGroup(name), l.level}
}

// levelName returns the name of the current level.
func (l *LogLevel) levelName() string {
	name := logLevels[0].name
	for _, x := range logLevels {
		if l.level.Level() >= x.level {
			name = x.name
		}
	}
	return name
}

// alter changes the level. As in Kafka, the change does not survive a restart.
func (l *LogLevel) alter(ops []config.Alteration, validateOnly bool) error {
	level := l.level.Level()
	for i := range ops {
		o := &ops[i]
		if o.Name != rootLogger {
			return request.Errorf(errcode.InvalidConfig, "Logger %.100s does not exist. The only logger is %s.", o.Name, rootLogger)
		}
		if o.Op != config.OpSet || o.Value == nil {
			return request.Errorf(errcode.InvalidRequest, "The level of %s can only be set.", rootLogger)
		}
		known := false
		for _, x := range logLevels {
			if strings.EqualFold(x.name, *o.Value) {
				level, known = x.level, true
			}
		}
		if !known {
			return request.Errorf(errcode.InvalidConfig, "%.20q is not a log level. Valid levels are TRACE, DEBUG, INFO, WARN, ERROR and FATAL.", *o.Value)
		}
	}
	if !validateOnly {
		l.level.Set(level)
	}
	return nil
}

// describe returns the logger, unless names lists only others.
func (l *LogLevel) describe(names []string) []config.Entry {
	if names != nil && !slices.Contains(names, rootLogger) {
		return nil
	}
	level := l.levelName()
	return []config.Entry{{
		Name: rootLogger, Value: &level, Source: config.DynamicLogger, Type: config.String,
		Doc: "What the broker logs. The level lasts until the broker ends; millrace.log.level is the one that it starts with.",
	}}
}
