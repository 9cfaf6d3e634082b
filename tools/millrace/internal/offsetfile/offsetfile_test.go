package offsetfile

import (
	"fmt"
	"strings"
	"testing"
)

const printed = "TOPIC   PARTITION  FROM  TO\norders  0          10    300\norders  1          -     7\n"

func rowsOf(f *File) string {
	var rows []string
	for _, r := range f.Rows {
		rows = append(rows, fmt.Sprintf("%s:%d %d>%d", r.Topic, r.Partition, r.Previous, r.Offset))
	}
	return strings.Join(rows, ", ")
}

func utf16Of(text string) string {
	return "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00"
}

// forms has files, and what they say about the group billing.
var forms = map[string][]string{
	"orders:0 10>300, orders:1 -1>7": {
		printed, "\ufeff" + strings.ReplaceAll(printed, "\n", "\r\n"), strings.ReplaceAll(printed, "\n", "\r"), utf16Of(printed), printed + printed,
		"Reset of Friday, 3 o'clock\n\n$ millrace group reset-offsets billing --to end\nnote: a, b, c\n" + printed + "nothing was changed: add --execute to commit these offsets\n",
		"TOPIC PARTITION FROM TO\norders  0  10  300\n  orders  1  -  7  ",
		"sep=;\n\"Topic\";\"Partition\";\"From\";\"To\";\norders;0;10.0;300;\n;;;;\n# the second\norders; 1; -; 7;\n",
		"to\tfrom\tpartition\ttopic\n300\t10\t0\torders\n7\t-\t1\torders\n",
		"| TOPIC | PARTITION | FROM | TO |\n|---|---|---|---|\n| orders | 0 | 10 | 300 |\n| orders | 1 | - | 7 |\n",
	},
	"orders:0 -1>300, orders:1 -1>7": {
		"orders,0,300\norders,1,7\n\n", "\"orders\",0,300\r\n\"orders\",1,7", "orders;0;300\norders;1;7\n", "topic,partition,offset\norders,0,300\norders,1,7\n",
		"Offsets of 2027,,\n```\n\x1b[32morders,0,300\x1b[0m\norders,1,7\n```\n",
		"\xdcbersicht\norders,0,300\n# f\xfcr Anna\norders,1,7\n",
		"billing,orders,0,300\nother,orders,0,5\nbilling,orders,1,7\n",
		"\nGROUP    TOPIC   PARTITION  NEW-OFFSET     \nbilling  orders  0          300\nbilling  orders  1          7\n",
		"GROUP    STATE   TOPIC   PARTITION  COMMITTED  END  LAG  MEMBER  CLIENT  HOST  EPOCH  TYPE     AGE\n" +
			"billing  Stable  orders  0          300        300  0    m       my app  h     1      consumer 0s\n" +
			"billing  Stable  orders  1          7          9    2    -       -       -     -      consumer 1s\n" +
			"billing  Stable  -       -          -          -    -    n       c       h     1      consumer -\nbilling: total lag 2, 2 member(s)\n",
	},
	"7:1 -1>2": {"7,1,2", "billing,7,1,2"},
}

func TestFormsOfFiles(t *testing.T) {
	for want, files := range forms {
		for _, content := range files {
			if f, err := Parse([]byte(content), "billing"); err != nil || rowsOf(f) != want || f.HasPrevious != strings.Contains(want, "10>") {
				t.Errorf("%q: %+v, %v", content, f, err)
			}
		}
	}
	for _, group := range []string{"my group", "#1", "a,b"} {
		content := fmt.Sprintf("GROUP TOPIC PARTITION NEW-OFFSET\n%s  orders  0  300\n", group)
		if f, err := Parse([]byte(content), group); err != nil || rowsOf(f) != "orders:0 -1>300" {
			t.Errorf("%q: %+v, %v", content, f, err)
		}
	}
}

func TestValidRowIsNoRemark(t *testing.T) {
	const warning = "WARN: No action will be performed\nWARN New offset (5) is higher than latest offset\n"
	for _, topic := range []string{"WARN", "WARNING", "WARNINGS", "WARN.x", "note", "topic", "partition", "--", "sep"} {
		for _, form := range []string{"%s,0,300", "%s;0;300", "%s\t0\t300", "%s  0  300", "TOPIC PARTITION OFFSET\n%s 0 300", "billing,%s,0,300"} {
			content := warning + fmt.Sprintf(form, topic) + "\n" + warning + "#orders,1,7\n"
			if f, err := Parse([]byte(content), "billing"); err != nil || rowsOf(f) != topic+":0 -1>300" {
				t.Errorf("%q: %+v, %v", content, f, err)
			}
		}
	}
	for _, group := range []string{"WARN", "WARNINGS", "#1", "//a", "note: a", "a: total lag 5", "topic"} {
		for _, separator := range []string{",", ";", "\t", "|", "  "} {
			content := strings.ReplaceAll(fmt.Sprintf("GROUP,TOPIC,PARTITION,OFFSET,CLIENT\n%s,partition,0,300,to\n", group), ",", separator)
			if f, err := Parse([]byte(content), group); err != nil || rowsOf(f) != "partition:0 -1>300" {
				t.Errorf("%q: %+v, %v", content, f, err)
			}
		}
	}
}

func TestNoLineIsLeftOutSilently(t *testing.T) {
	for content, want := range map[string]string{
		"":                                         "it has no offsets",
		"TOPIC PARTITION FROM TO\n":                "it has no offsets",
		"other,orders,0,5\n":                       "no offset of the group billing, but of other",
		printed + "orders 2 5\n":                   "line 4: \"orders 2 5\" does not have the columns",
		printed + "orders 2 5 1 234\n":             "line 4: \"orders 2 5 1 234\" does not have the columns",
		printed + "orders 0 300 10\n":              "line 4: line 2 has other offsets for orders:0",
		"orders,0,1.23E+09\n":                      `line 1: "1.23E+09" is not an offset`,
		"orders;0;1.000\n":                         `"1.000" is not an offset`,
		"orders,0,\"1,234\"\n":                     `"1,234" is not an offset`,
		"orders 0 60 100\n":                        "need a header",
		"orders\t\t0\t\t60\t\t40\n":                "need a header",
		"orders 2 - 100\n" + printed:               "need a header",
		"orders 2 60 100 40\n" + printed:           "need a header",
		"orders,0,1,234\n":                         "is neither a header",
		"orders,0,-1\n":                            `"-1" is not an offset`,
		"orders,0\norders,1,7\n":                   `line 1: "orders,0" is neither`,
		"orders,0,1\nWARNINGS,0,x\n":               `line 2: "x" is not an offset`,
		"orders,0,1\nWARN 0 x\n":                   `line 2: "x" is not an offset`,
		"orders,2,1.2E+09\n" + printed:             `line 1: "1.2E+09" is not an offset`,
		"orders 2 1.2E+09\n" + printed:             `line 1: "1.2E+09" is not an offset`,
		"# \xfc\norders\xa00\xa0300\n":             "line 2: the text is not UTF-8",
		"billing,orders,0,1\nb\xfcro,orders,1,7\n": "line 2: the text is not UTF-8",
		utf16Of(printed)[2:]:                       "line 2: the text is not UTF-8",
		"orders,x,1\n":                             "are not a topic and a partition",
		"orders,0,1\norders,1\norders,2,1\n":       "line 2: \"orders,1\" is neither a header",
		"orders,0,1\norders,1,x\n" + printed:       `line 2: "x" is not an offset`,
	} {
		if f, err := Parse([]byte(content), "billing"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %+v, %v", content, f, err)
		}
	}
}

func TestColumnsAreFoundUnderTheirUsualTitles(t *testing.T) {
	files := []string{
		"Topic,Partition,Start offset,End offset,Committed offset,Lag\norders,0,0,100,60,40\n",
		"topic_name,partition_id,current_offset,new_offset,delta\norders,0,5,60,55\n",
		",topic,partition,offset,comment\n0,orders,0,60,asked for on Friday\n",
		"GROUP TOPIC PARTITION LEADER-EPOCH START-OFFSET LAG\nbilling orders 0 3 60 40\n",
		"group,team,topic,partition,offset\nbilling,finance,orders,0,60\naudit,legal,partition,0,90\n",
		"Offsets by topic and partition\norders,0,60\n",
	}
	for _, title := range []string{"group", "consumer_group", "group_id", "groupId", "group.id", "Consumer Group"} {
		files = append(files, title+",topic,partition,offset\nbilling,orders,0,60\naudit,payments,0,90\n")
	}
	for _, content := range files {
		if f, err := Parse([]byte(content), "billing"); err != nil || rowsOf(f) != "orders:0 -1>60" {
			t.Errorf("%q: %+v, %v", content, f, err)
		}
	}
}

func TestATableWithTwoReadingsIsRefused(t *testing.T) {
	for content, want := range map[string]string{
		"app,topic,partition,offset\nbilling,orders,0,20\naudit,payments,0,90\n": `line 2: the column "app" may name the group`,
		"group,group_id,topic,partition,offset\nbilling,audit,orders,0,20\n":     `"group" and "group_id"`,
		"topic,partition,offset,committed\norders,0,20,30\n":                     `line 1: the columns "offset" and "committed"`,
		"topic,partition,offset,offset\norders,0,20,30\n":                        `"offset" and "offset"`,
		"topic,partition,offset,desired\norders,0,20,30\n":                       `"offset" and "desired"`,
		"topic,partition,start offset,position\norders,0,0,30\n":                 `"start offset" and "position"`,
		"Topic,Partition,Start offset,End offset\norders,0,0,100\n":              `"Topic, Partition, Start offset, End offset" is known as TO`,
		"topic,partition,lag\norders,0,40\n":                                     `"topic, partition, lag" is known as TO`,
		"TOPIC PARTITION LAG\norders 0 40\n":                                     `"TOPIC, PARTITION, LAG" is known as TO`,
		"Topic Partition End Offset Lag Epoch\norders 0 100 40 3\n":              "does not have the columns of the header",
	} {
		if f, err := Parse([]byte(content), "billing"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %+v, %v", content, f, err)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, files := range forms {
		for _, content := range files {
			f.Add([]byte(content), "billing")
		}
	}
	f.Fuzz(func(t *testing.T, content []byte, group string) {
		file, err := Parse(content, group)
		if err != nil {
			return
		}
		seen := map[place]bool{}
		for _, r := range file.Rows {
			if at := (place{r.Topic, r.Partition}); seen[at] || r.Topic == "" || r.Partition < 0 || min(r.Offset, r.Previous) < None {
				t.Fatalf("%+v", r)
			} else {
				seen[at] = true
			}
		}
	})
}
