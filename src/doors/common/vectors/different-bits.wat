;; The Hamming distances of a query from rows of bits, 32 at a step.
;; The query is at address 0, and the rows lie between $code and $codesEnd. An i32 for each row is stored after them.
;; After a change, `npx vitest run kernel-bytes --update` writes kernel-bytes.ts.
(module
  (import "host" "memory" (memory 1))
  (func (export "run") (param $queryEnd i32) (param $code i32) (param $codesEnd i32)
    (local $result i32) (local $query i32) (local $sum i32)
    (local.set $result (local.get $codesEnd))
    (loop $rows
      (local.set $query (i32.const 0))
      (local.set $sum (i32.const 0))
      (loop $row
        (local.set $sum
          (i32.add
            (i32.popcnt (i32.xor (i32.load (local.get $code)) (i32.load (local.get $query))))
            (local.get $sum)))
        (local.set $code (i32.add (local.get $code) (i32.const 4)))
        (local.set $query (i32.add (local.get $query) (i32.const 4)))
        (br_if $row (i32.lt_u (local.get $query) (local.get $queryEnd))))
      (i32.store (local.get $result) (local.get $sum))
      (local.set $result (i32.add (local.get $result) (i32.const 4)))
      (br_if $rows (i32.lt_u (local.get $code) (local.get $codesEnd))))))
