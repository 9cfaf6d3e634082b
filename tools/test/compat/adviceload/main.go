// Command adviceload is the producer of the advice benchmark for sarama, kafka-go and franz-go. It prints a line after its first
// acknowledgement, and writes records of 100 bytes until it is killed. java/AdviceLoad.java and python/advice_load.py do the same.
//
//	adviceload LIBRARY BROKER TOPIC STYLE CALLERS KEYS RATE [SETTING...]
//
// KEYS is the number of different keys, and RATE that of the records a second; 0 means no keys, and no limit. A SETTING has the
// words of the advice. STYLE is one of:
//
//	sync          one caller uses the library's usual way to wait for each record
//	callers       each of CALLERS waits for the result of its record
//	async         nothing waits for a result
//	producer      each record gets a new producer
//	transaction   each record gets a transaction
//	transactions  a transaction is committed after 1000 records or 100 ms
package main

import (
	"fmt"
	"log"
	"os"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// producer is a library's producer. A failure ends the process.
type producer interface {
	// send calls done with the acknowledgement.
	send(key []byte, done func())
	sendAndWait(key []byte)
	close()
}

// transactional is a producer whose library has transactions.
type transactional interface {
	begin()
	commit()
}

// load is the command line.
type load struct {
	broker, topic, style string
	callers, keys, rate  int
	settings             []string

	sent atomic.Int64
}

var (
	value = []byte(`{"order":1234567,"customer":"c-0000042","state":"paid","items":3,"cents":129900,"currency":"EUR"}   `)
	ready = sync.OnceFunc(func() { fmt.Println("ready") })
)

// bufferedMax bounds the records without a result, as the buffers of the other libraries do. kafka-go has no such limit.
const bufferedMax = 200_000

func main() {
	log.SetPrefix("adviceload: ")
	libraries := map[string]func(*load) producer{"sarama": newSarama, "kafka-go": newKafkaGo, "franz-go": newFranz}
	a := os.Args
	if len(a) < 8 || libraries[a[1]] == nil {
		log.Fatal("usage: adviceload LIBRARY BROKER TOPIC STYLE CALLERS KEYS RATE [SETTING...]")
	}
	l := &load{broker: a[2], topic: a[3], style: a[4], callers: number(a[5]), keys: number(a[6]), rate: number(a[7]), settings: a[8:]}
	step := l.step(libraries[a[1]])
	for range l.callers {
		go func() {
			for {
				step()
			}
		}()
	}
	select {}
}

// step returns what each caller repeats.
func (l *load) step(open func(*load) producer) func() {
	if l.style == "producer" {
		return func() {
			p := open(l)
			p.sendAndWait(l.nextKey())
			p.close()
			ready()
		}
	}
	p := open(l)
	switch l.style {
	case "sync":
		return func() { p.sendAndWait(l.nextKey()); ready() }
	case "callers":
		return func() {
			done := make(chan struct{})
			p.send(l.nextKey(), func() { close(done) })
			<-done
			ready()
		}
	case "async":
		return l.asynchronous(p)
	case "transaction":
		return func() { l.transaction(p, 1) }
	case "transactions":
		return func() { l.transaction(p, 1000) }
	}
	log.Fatalf("there is no style %q", l.style)
	return nil
}

func (l *load) asynchronous(p producer) func() {
	buffered, began := make(chan struct{}, bufferedMax), time.Now()
	done := func() { <-buffered; ready() }
	return func() {
		if l.rate > 0 {
			time.Sleep(time.Until(began.Add(time.Duration(l.sent.Load()) * time.Second / time.Duration(l.rate))))
		}
		buffered <- struct{}{}
		p.send(l.nextKey(), done)
	}
}

func (l *load) transaction(p producer, records int) {
	p.(transactional).begin()
	for n, began := 0, time.Now(); n < records && time.Since(began) < 100*time.Millisecond; n++ {
		p.send(l.nextKey(), func() {})
	}
	p.(transactional).commit()
	ready()
}

func (l *load) isTransactional() bool { return l.style == "transaction" || l.style == "transactions" }

func (l *load) nextKey() []byte {
	n := l.sent.Add(1)
	if l.keys == 0 {
		return nil
	}
	return strconv.AppendInt(nil, n%int64(l.keys), 10)
}

var digits = regexp.MustCompile(`\b\d+\b`)

// configure applies the settings. In the keys of known, N stands for the setting's number.
func (l *load) configure(known map[string]func(n int)) {
	for _, s := range l.settings {
		apply := known[digits.ReplaceAllString(s, "N")]
		if apply == nil {
			log.Fatalf("the setting %q is unknown", s)
		}
		apply(number("0" + digits.FindString(s)))
	}
}

func millis(n int) time.Duration { return time.Duration(n) * time.Millisecond }

func number(s string) int {
	n, err := strconv.Atoi(s)
	check(err)
	return n
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
