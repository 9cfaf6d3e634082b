// Package tasks assigns the tasks of a streams application to the members of its group. Its functions are pure: the result depends
// neither on the broker nor on the order of the members.
//
// Members of one process are threads that share its local state. So a process has each task at most once, and a member can use the
// state that another member of its process leaves behind.
package tasks
