-- The takes of the lines $2 of job $1, each with its prompt if the input has a usual member for it.
SELECT k.*, (SELECT left(v.text #>> '{}', 2000)
          FROM payonce.generation_task t,
               unnest('{$.**.prompt, $.promptText, $.positivePrompt, $.text, $.input, $.contents.**.text,
                   $.messages[last].content, $.**.text, $.**.content}'::jsonpath[]) WITH ORDINALITY p(path, n),
               jsonb_path_query(t.input, p.path, silent => true) v(text)
         WHERE t.id = k.task AND jsonb_typeof(v.text) = 'string'
         ORDER BY p.n LIMIT 1) AS prompt
  FROM payonce.batch_takes($1, $2, $3) k
