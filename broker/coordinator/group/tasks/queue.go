package tasks

import "container/heap"

// queue is a heap with the least loaded element first. Each element stores its index, so that fix finds it when its load has changed.
type queue[T any] struct {
	list  []T
	less  func(a, b T) bool
	place func(T) *int // index of an element; -1 if it is not in the queue
}

func (q *queue[T]) push(x T) { heap.Push(q, x) }
func (q *queue[T]) pop() T   { return heap.Pop(q).(T) }

// fix must be called after each change of an element's load. It does nothing if the element is not in the queue.
func (q *queue[T]) fix(x T) {
	if at := *q.place(x); at >= 0 {
		heap.Fix(q, at)
	}
}

// Len implements heap.Interface.
func (q *queue[T]) Len() int { return len(q.list) }

// Less implements heap.Interface.
func (q *queue[T]) Less(i, j int) bool { return q.less(q.list[i], q.list[j]) }

// Swap implements heap.Interface.
func (q *queue[T]) Swap(i, j int) {
	q.list[i], q.list[j] = q.list[j], q.list[i]
	*q.place(q.list[i]), *q.place(q.list[j]) = i, j
}

// Push implements heap.Interface.
func (q *queue[T]) Push(x any) {
	*q.place(x.(T)) = len(q.list)
	q.list = append(q.list, x.(T))
}

// Pop implements heap.Interface.
func (q *queue[T]) Pop() any {
	last := q.list[len(q.list)-1]
	q.list = q.list[:len(q.list)-1]
	*q.place(last) = -1
	return last
}
