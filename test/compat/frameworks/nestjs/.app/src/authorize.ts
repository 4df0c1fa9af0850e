import type { Request } from 'express';

export function authorize(request: Request, access: 'view' | 'control'): boolean {
  const role = request.get('x-role');
  return role === 'admin' || (role === 'viewer' && access === 'view');
}
