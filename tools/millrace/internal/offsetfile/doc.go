// Package offsetfile reads a group's offsets from a file that a command has printed and a person may have edited.
//
// A table with a header is read by the names of its columns. That covers reset-offsets and describe of both millrace group and
// kafka-consumer-groups.sh. Without a header the lines are those of Kafka's --export: TOPIC,PARTITION,OFFSET, perhaps after a GROUP.
// A table that can be read in two ways is an error that names the columns.
//
// Fields are separated by spaces, tabs, commas or semicolons, and may be in quotes. Empty lines, comments with # and the
// commands' own notes are passed over, unless they are valid rows. Titles are listed. Any other line that is not understood is an error,
// so no offset is left out silently.
package offsetfile
