-- end_collection() replaces the first, and the second has a new parameter.
DROP FUNCTION IF EXISTS payonce.stop_kinds(text[]);
DROP FUNCTION IF EXISTS payonce.run_recall(text, text, text, text, text);
