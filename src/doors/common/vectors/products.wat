;; The dot products of a query of 16-bit numbers with rows of 8-bit numbers, 32 at a step.
;; The query is at address 0, and the rows lie between $code and $codesEnd. An i32 for each row is stored after them.
;; After a change, `npx vitest run kernel-bytes --update` writes kernel-bytes.ts.
(module
  (import "host" "memory" (memory 1))
  (func (export "run") (param $queryEnd i32) (param $code i32) (param $codesEnd i32)
    (local $result i32) (local $query i32) (local $sum v128)
    (local.set $result (local.get $codesEnd))
    (loop $rows
      (local.set $query (i32.const 0))
      (local.set $sum (v128.const i32x4 0 0 0 0))
      (loop $row
        (local.set $sum
          (i32x4.add
            (i32x4.add
              (i32x4.add
                (i32x4.dot_i16x8_s (v128.load8x8_s offset=0 (local.get $code)) (v128.load offset=0 (local.get $query)))
                (i32x4.dot_i16x8_s (v128.load8x8_s offset=8 (local.get $code)) (v128.load offset=16 (local.get $query))))
              (i32x4.add
                (i32x4.dot_i16x8_s (v128.load8x8_s offset=16 (local.get $code)) (v128.load offset=32 (local.get $query)))
                (i32x4.dot_i16x8_s (v128.load8x8_s offset=24 (local.get $code)) (v128.load offset=48 (local.get $query)))))
            (local.get $sum)))
        (local.set $code (i32.add (local.get $code) (i32.const 32)))
        (local.set $query (i32.add (local.get $query) (i32.const 64)))
        (br_if $row (i32.lt_u (local.get $query) (local.get $queryEnd))))
      (i32.store (local.get $result)
        (i32.add
          (i32.add (i32x4.extract_lane 0 (local.get $sum)) (i32x4.extract_lane 1 (local.get $sum)))
          (i32.add (i32x4.extract_lane 2 (local.get $sum)) (i32x4.extract_lane 3 (local.get $sum)))))
      (local.set $result (i32.add (local.get $result) (i32.const 4)))
      (br_if $rows (i32.lt_u (local.get $code) (local.get $codesEnd))))))
